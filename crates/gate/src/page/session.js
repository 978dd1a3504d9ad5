// For the portal's own pages: counts keys and the mouse as activity, and warns before the session ends.
// Its classes begin with `preau-`.
(function () {
  'use strict';
  // An element with this id would be a property of the window too.
  if (window.preauSession === true) return;
  window.preauSession = true;
  var banner;
  var shown = '';
  var closed = '';
  var place;
  // Whether the page has a user: it had a session, or they typed a text into it.
  var hasUser = false;
  var wasOut = false;
  var backAt = 0;
  var failures = 0;
  var due = 0;
  var asking = false;
  var timer;
  var isOut = false;
  var typed = false;
  // Whether the user has done anything here that the gate has yet to hear of.
  var isPresent = false;
  var askedAt = 0;
  var usedAt = 0;
  var warnedAt = 0;

  function later(seconds) {
    clearTimeout(timer);
    due = Date.now() + seconds * 1000;
    timer = setTimeout(ask, seconds * 1000);
  }
  // Sets styles by script, because the portal's policy may forbid inline ones.
  function make(name, css, words) {
    var element = document.createElement(name);
    element.style.cssText = css;
    element.textContent = words || '';
    return element;
  }
  function button(name, words, action) {
    var element = make('button', 'min-height:44px;min-width:44px;margin:2px 4px;' +
      'padding:8px 12px;cursor:pointer;border:1px solid #a9c3ff;border-radius:6px;' +
      'background:transparent;color:#fff;font:inherit', words);
    element.className = name;
    element.type = 'button';
    element.onclick = action;
    return element;
  }
  function clear() {
    if (banner) place(null);
    banner = null;
    shown = '';
  }
  function close(state) {
    closed = state;
    wasOut = wasOut && state !== 'back';
    clear();
  }
  function show(state, words, lang) {
    if (closed === state) return;
    if (!banner) {
      banner = make('div', 'all:initial;position:fixed;left:8px;top:8px;z-index:2147483647;' +
        'width:480px;max-width:calc(100vw - 16px);box-sizing:border-box;padding:8px 12px;' +
        'background:#16213a;color:#fff;border:2px solid #a9c3ff;border-radius:8px;' +
        'font:16px/1.4 system-ui,sans-serif;text-align:center');
      banner.className = 'preau-banner';
      banner.setAttribute('role', 'alert');
      banner.lang = lang;
      place = keepClear(banner);
    }
    // Otherwise only the time changes, so that the focus stays.
    var isNew = shown !== state;
    if (isNew) {
      shown = state;
      banner.textContent = '';
      var title = make('strong', 'font-weight:bold', words.title);
      var left = make('span', 'display:block;margin-bottom:4px');
      left.className = 'preau-left';
      left.setAttribute('aria-live', 'off');
      var add = banner.appendChild.bind(banner);
      add(title);
      add(left);
      if (words.stay) add(button('preau-stay', words.stay, stay));
      if (words.more) {
        var more = make('a', 'display:inline-block;padding:10px 8px;color:#a9c3ff', words.more);
        more.className = 'preau-more';
        // This page may have unsaved text.
        more.target = '_blank';
        more.href = location.origin + '/preau/session?&at=' + location.pathname + location.search;
        add(more);
      }
      add(button('preau-close', words.close, function () { close(state); }));
    }
    // A login page has no work to save, and no one to log out.
    var secret = document.querySelector('[type=password]');
    var isLogin = secret && secret.offsetWidth && !document.querySelector('textarea');
    var isOfWork = isOut || state === 'back';
    banner.querySelector('.preau-left').textContent =
      isLogin && isOfWork ? '' : words.text || (words.more ? words.what + ' ' : '') + words.left;
    if (isNew) place(true);
  }

  function answered(turn) {
    var isIn = turn.state === 'seated' || turn.state === 'ending';
    var isGone = turn.state === 'over' || turn.state === 'lost';
    var words = turn.state === 'ending' ? turn.page : turn.banner;
    var isIdle = turn.state === 'seated' && words && words.stay;
    var isBack = turn.state === 'seated' && words && !isIdle;
    hasUser = hasUser || isIn;
    wasOut = wasOut || Boolean(hasUser && words && !isIn);
    isOut = !isIn;
    failures = 0;
    warnedAt = isIdle ? warnedAt || Date.now() : 0;
    backAt = isBack ? backAt || Date.now() : 0;
    // The limit has passed, so even a user who has closed the warning must see this.
    var kind = turn.state === 'ending' && !words.more ? 'last-page' : turn.state;
    // A user who has gone on working for a while has read that they are in again.
    if (isBack && usedAt - backAt > 30000) close('back');
    else if (words && hasUser) show(isBack ? 'back' : kind, words, turn.page.lang);
    else { clear(); closed = ''; }
    var soonest = Math.min(turn.left_s || 180, turn.idle_left_s || (warnedAt ? 15 : 180));
    if (isIn) later(Math.max(1, Math.min(turn.ask_in_s || 60, soonest / 3)));
    // Polls from the page after a logout would keep the place of a user who has left.
    else if (!hasUser && turn.banner && !isGone) due = 0;
    // The user asked for a place without leaving this page, and it is their turn.
    else if (turn.state === 'called' && !document.hidden) stay();
    // While there is room, the page's own requests may begin another session.
    else later(turn.banner && !isGone ? turn.ask_in_s : 60);
  }

  // All tabs share one session, and so the time of its last use.
  function used() {
    warnedAt = 0;
    if (Math.abs(Date.now() - usedAt) < 1000) return;
    usedAt = Date.now();
    try { localStorage.setItem('preau-used', usedAt); } catch (none) { return; }
  }
  // The page's own scripts may click too.
  function pointed(event) {
    if (!event.isTrusted) return;
    isPresent = true;
    used();
  }
  function isPlaying() {
    return [].some.call(document.querySelectorAll('video, audio'), function (it) {
      return !it.paused && !it.loop;
    });
  }
  // The user may watch a film, or type in another site's frame.
  function mayBeInUse() {
    var focus = document.activeElement;
    var isElsewhere = focus && /^(IFRAME|EMBED|OBJECT)$/.test(focus.tagName) &&
      !focus.contentDocument && !document.hidden;
    return isElsewhere || document.fullscreenElement || isPlaying();
  }
  function tellUse(request) {
    if (mayBeInUse()) used();
    var last;
    try { last = Number(localStorage.getItem('preau-used')); } catch (none) { return; }
    if (last < usedAt) return;
    request.setRequestHeader('Preau-Unused', Math.floor((Date.now() - last) / 1000));
    if (warnedAt && Date.now() - warnedAt >= 20000) request.setRequestHeader('Preau-Warned', '1');
  }

  function stay() { typed = true; used(); ask(); }
  // Usually the next poll reports the activity.
  function active(event) {
    // A key or a check box may only confirm a logout. A text is from the computer's next user.
    var isNext = !hasUser && Boolean(event.inputType);
    hasUser = hasUser || isNext;
    typed = true;
    used();
    var isUrgent = !askedAt || isOut || shown === 'seated';
    var pause = askedAt + (isOut ? 5000 : 500) - Date.now();
    if (isNext || isUrgent && pause < 0) ask();
    else if (isUrgent) later(pause / 1000);
  }
  // Tells the gate that a form is a login, which must not wait in this tab, or that it is work,
  // which the tab may send by itself.
  function submitted(event) {
    function has(type, text) {
      return [].some.call(event.target.elements || [], function (it) {
        return it.type === type && text.test(it.value);
      });
    }
    function mark(name, is) {
      document.cookie = 'preau-' + name + '=1;Path=/;SameSite=Lax;Max-Age=' + (is ? 5 : 0);
    }
    var hasText = has('textarea', /\S\s+\S/);
    var hasSecret = has('password', /./);
    mark('password', hasSecret && !hasText);
    mark('work', !hasSecret && (hasText || has('file', /./)));
  }
  // Editors such as TinyMCE keep their text in a frame. Frames of other sites throw.
  function listen(frame) {
    function on(names, action) {
      names.split(' ').forEach(function (name) {
        frame.document.addEventListener(name, action, { capture: true, passive: true });
      });
    }
    try {
      on('keydown input', active);
      // A script that sends a form raises only the second event.
      on('submit formdata', submitted);
      // A screen reader only clicks.
      on('click mousemove pointerdown touchstart wheel', pointed);
    } catch (foreign) { return; }
    for (var i = 0; i < frame.length; i += 1) listen(frame[i]);
  }

  // One banner is enough for a page and its frames.
  function hasParent() {
    try { return parent !== window && parent.preauSession === true; } catch (foreign) { return false; }
  }

  function ask() {
    if (asking || hasParent()) return;
    asking = true;
    var request = new XMLHttpRequest();
    var lang = encodeURIComponent(document.documentElement.lang);
    var query = 'banner=' + (wasOut ? 'out' : 1) + '&lang=' + lang;
    var joins = typed && hasUser;
    // Only typing asks for a new place, but any use keeps a session.
    var isActive = typed || !askedAt || !isOut && (isPresent || isPlaying());
    var how = joins ? 'join=1&' : isActive ? '' : 'look=1&';
    // The page's `<base>` may lead a mere path to another host.
    request.open('GET', location.origin + '/preau/turn?' + how + query);
    tellUse(request);
    typed = isPresent = false;
    askedAt = Date.now();
    listen(window);
    request.timeout = 20000;
    request.onloadend = function () {
      asking = false;
      var turn;
      try { turn = JSON.parse(request.responseText); } catch (none) { turn = null; }
      if (turn && turn.state) {
        answered(turn);
        // The user began to type while this poll was on its way.
        if (isOut && typed && hasUser && !joins) ask();
        return;
      }
      isPresent = isPresent || isActive;
      failures += 1;
      later(Math.min(300, 30 * failures) * (0.75 + Math.random() / 2));
    };
    request.send();
  }

  document.addEventListener('visibilitychange', function () {
    if (!document.hidden && due && Date.now() >= due) ask();
  });
  addEventListener('resize', function () { if (banner) place(true); });
  addEventListener('blur', function () { listen(window); });
  listen(window);
  // A user who opens a page is there. The first poll turns a borrowed slot into their session.
  function begin() { used(); later(1 + Math.random() * 2); }
  if (document.prerendering) document.addEventListener('prerenderingchange', begin);
  else begin();
}());
