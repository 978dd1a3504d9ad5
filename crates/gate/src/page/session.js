// For the portal's own pages: counts typing as activity, and warns before the session ends.
// Its classes begin with `preau-`.
(function () {
  'use strict';
  if (!window.XMLHttpRequest || !window.JSON || window.preauSession) return;
  window.preauSession = true;
  var banner = null;
  var shown = '';
  var closed = '';
  var wasIn = false;
  var failures = 0;
  var due = 0;
  var asking = false;
  var timer;
  var isOut = false;
  var typed = false;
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
    var element = make('button', 'min-height:44px;min-width:44px;margin-left:8px;' +
      'padding:8px 12px;cursor:pointer;border:1px solid #a9c3ff;border-radius:6px;' +
      'background:transparent;color:#fff;font:inherit', words);
    element.className = name;
    element.type = 'button';
    element.onclick = action;
    return element;
  }
  function clear() {
    if (banner && banner.parentNode) banner.parentNode.removeChild(banner);
    banner = null;
    shown = '';
  }
  function show(state, words, lang) {
    if (closed === state) return;
    if (!banner) {
      banner = make('div', 'all:initial;position:fixed;left:0;right:0;bottom:0;z-index:2147483647;' +
        'box-sizing:border-box;padding:6px 12px;background:#16213a;color:#fff;border-top:3px solid #a9c3ff;' +
        'font:16px/1.5 system-ui,sans-serif;text-align:center');
      banner.className = 'preau-banner';
      banner.setAttribute('role', 'alert');
      banner.lang = lang;
      document.body.appendChild(banner);
    }
    // Otherwise only the time changes, so that the focus stays.
    if (shown !== state) {
      shown = state;
      banner.textContent = '';
      var title = make('strong', 'font-weight:bold', words.title);
      var left = make('span', 'margin:0 8px');
      left.className = 'preau-left';
      left.setAttribute('aria-live', 'off');
      var parts = [title, left];
      if (words.stay) parts.push(button('preau-stay', words.stay, stay));
      if (words.more) {
        var more = make('a', 'display:inline-block;padding:10px 8px;color:#a9c3ff', words.more);
        more.className = 'preau-more';
        more.href = '/preau/session?&at=' + location.pathname + location.search;
        parts.push(more);
      }
      parts.push(button('preau-close', words.close, function () { closed = state; clear(); }));
      parts.forEach(function (part) { banner.appendChild(part); });
    }
    banner.querySelector('.preau-left').textContent = words.text || words.left;
  }

  function answered(turn) {
    var isIn = turn.state === 'seated' || turn.state === 'ending';
    var isGone = turn.state === 'over' || turn.state === 'lost';
    var words = turn.state === 'ending' ? turn.page : turn.banner;
    wasIn = wasIn || isIn;
    isOut = !isIn;
    failures = 0;
    warnedAt = turn.state === 'seated' && words ? warnedAt || Date.now() : 0;
    // The limit has passed, so even a user who has closed the warning must see this.
    var kind = turn.state === 'ending' && !words.more ? 'last-page' : turn.state;
    if (words && wasIn) show(kind, words, turn.page.lang);
    else { clear(); closed = ''; }
    var soonest = Math.min(turn.left_s || 180, turn.idle_left_s || (warnedAt ? 15 : 180));
    if (isIn) later(Math.max(1, Math.min(turn.ask_in_s || 60, soonest / 3)));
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
    try { localStorage.setItem('preau-used', usedAt); } catch (refused) { return; }
  }
  // The user may watch a film, or type in another site's frame.
  function mayBeInUse() {
    var focus = document.activeElement;
    var media = [].slice.call(document.querySelectorAll('video, audio'));
    var isElsewhere = focus && /^(IFRAME|EMBED|OBJECT)$/.test(focus.tagName) &&
      !focus.contentDocument && !document.hidden;
    return isElsewhere || document.fullscreenElement ||
      media.some(function (it) { return !it.paused && !it.loop; });
  }
  function tellUse(request) {
    if (mayBeInUse()) used();
    var last = 0;
    try { last = Number(localStorage.getItem('preau-used')); } catch (refused) { return; }
    if (last < usedAt) return;
    request.setRequestHeader('Preau-Unused', Math.floor((Date.now() - last) / 1000));
    if (warnedAt && Date.now() - warnedAt >= 20000) request.setRequestHeader('Preau-Warned', '1');
  }

  function stay() { typed = true; used(); ask(); }
  // Usually the next poll reports the activity.
  function active() {
    typed = true;
    used();
    var isUrgent = !askedAt || isOut || shown === 'seated';
    if (isUrgent && Date.now() - askedAt > (isOut ? 5000 : 500)) ask();
  }
  // Editors such as TinyMCE keep their text in a frame. Frames of other sites throw.
  function listen(frame) {
    try {
      frame.document.addEventListener('keydown', active, true);
      frame.document.addEventListener('input', active, true);
      ['mousedown', 'mousemove', 'touchstart', 'wheel'].forEach(function (name) {
        frame.document.addEventListener(name, used, { capture: true, passive: true });
      });
    } catch (foreign) { return; }
    for (var i = 0; i < frame.length; i += 1) listen(frame[i]);
  }

  // One banner is enough for a page and its frames.
  function hasParent() {
    try { return parent !== window && parent.preauSession; } catch (foreign) { return false; }
  }

  function ask() {
    if (asking || hasParent()) return;
    asking = true;
    var request = new XMLHttpRequest();
    var lang = encodeURIComponent(document.documentElement.lang || '');
    var how = typed && wasIn ? 'join=1&' : typed || !askedAt ? '' : 'look=1&';
    request.open('GET', '/preau/turn?' + how + 'banner=1&lang=' + lang, true);
    tellUse(request);
    typed = false;
    askedAt = Date.now();
    listen(window);
    request.timeout = 20000;
    request.onreadystatechange = function () {
      if (request.readyState !== 4) return;
      asking = false;
      var turn = null;
      try { turn = JSON.parse(request.responseText); } catch (none) { turn = null; }
      if (turn && turn.state) { answered(turn); return; }
      failures += 1;
      later(Math.min(300, 30 * failures) * (0.75 + Math.random() / 2));
    };
    request.send();
  }

  document.addEventListener('visibilitychange', function () {
    if (!document.hidden && due && Date.now() >= due) ask();
  }, false);
  window.addEventListener('blur', function () { listen(window); }, false);
  listen(window);
  // A user who opens a page is there. The first poll turns a borrowed slot into their session.
  function begin() { used(); later(1 + Math.random() * 2); }
  if (document.prerendering) document.addEventListener('prerenderingchange', begin, false);
  else begin();
}());
