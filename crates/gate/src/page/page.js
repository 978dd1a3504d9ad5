// Polls the gate and shows the user's status. Uses the JavaScript of 2012, so that it runs on old telephones. Without
// JavaScript, the page reloads itself.
(function () {
  'use strict';
  var root = document.getElementById('turn');
  var announced = '';
  var announcedAt = Date.now();
  var failures = 0;
  var polling = false;
  var usualPause = Number(data('in'));
  var due = 0;
  var timer;
  // Once the user has asked for a signal, a page that nobody looks at doesn't enter by itself.
  var signal = false;
  var sound = null;
  var enterBefore = 0;
  // Set if this page is the answer to a form. A reload sends the form again.
  var kept = document.getElementById('kept');
  var leaving = false;
  // The parameter by which the gate shows times in the user's zone.
  var zone = '';

  function data(name) { return root.getAttribute('data-' + name); }
  function text(id) { return document.getElementById(id).textContent; }
  function say(id, words) {
    var part = document.getElementById(id);
    part.hidden = !words;
    if (part.textContent !== words) part.textContent = words || '';
  }
  function later(seconds) {
    clearTimeout(timer);
    due = Date.now() + seconds * 1000;
    timer = setTimeout(poll, seconds * 1000);
  }
  function summary() { return [text('place'), text('wait'), text('left')].join(' '); }

  // Lets screen readers read a change, at most once a minute. The place changes every few seconds, and they would read
  // nothing else.
  function announce(words, atOnce) {
    var now = Date.now();
    if (!atOnce && (words === announced || now - announcedAt < 60000)) return;
    announced = words;
    announcedAt = now;
    document.getElementById('news').textContent = words;
  }

  function show(turn) {
    var words = turn.page;
    var parts = ['title', 'what', 'said', 'place', 'wait', 'left', 'asked'];
    for (var i = 0; i < parts.length; i += 1) say(parts[i], words[parts[i]]);
    // They say what happens before it is the user's turn.
    document.getElementById('then').hidden = turn.state === 'called';
    say('failed', '');
    root.className = '';
    document.title = words.tab;
  }

  // Shows in the tab's title how long the user can still enter.
  function countDown(title) {
    var left = Math.round((enterBefore - Date.now()) / 1000);
    if (!enterBefore || left < 0) return;
    var seconds = left % 60;
    document.title = Math.floor(left / 60) + ':' + (seconds < 10 ? '0' : '') + seconds + ' ' + title;
    setTimeout(function () { countDown(title); }, 1000);
  }

  // Telephones and old browsers lack some of the ways to call a user.
  function attempt(action) { try { action(); } catch (missing) { return; } }

  function beep(at) {
    var tone = sound.createOscillator();
    var volume = sound.createGain();
    tone.frequency.value = 660;
    volume.gain.value = 0.2;
    tone.connect(volume);
    volume.connect(sound.destination);
    tone.start(sound.currentTime + at);
    tone.stop(sound.currentTime + at + 0.25);
  }

  // Returns whether the user can notice it. They may have refused notifications, and few telephones have them.
  function call(words) {
    var reaches = false;
    attempt(function () {
      if (sound.state === 'suspended') return;
      for (var i = 0; i < 3; i += 1) beep(i / 2);
      reaches = true;
    });
    attempt(function () {
      var note = new Notification(words.title, { body: words.what, tag: 'preau' });
      note.addEventListener('click', function () { window.focus(); note.close(); }, false);
      reaches = reaches || Notification.permission === 'granted';
    });
    return reaches;
  }

  function callUser(turn) {
    var isNew = !enterBefore;
    var words = turn.page;
    show(turn);
    enterBefore = Date.now() + turn.left_s * 1000;
    if (isNew) {
      countDown(words.title);
      announce(words.title, true);
      // Without a signal, the page enters by itself.
      signal = call(words);
    }
    // If the user has come back meanwhile, they enter now.
    later(signal && document.hidden ? Math.min(turn.ask_in_s, turn.left_s + 1) : 0);
  }

  function setSignal() {
    signal = true;
    // Browsers allow sounds after a click on the site. Other pages of the wait keep the choice.
    attempt(function () { sound = new (window.AudioContext || window.webkitAudioContext)(); });
    say('signal', document.getElementById('signal').getAttribute('data-set'));
    attempt(function () { sessionStorage.setItem('preau-signal', '1'); });
  }

  // Telephones stop the scripts of a hidden page, and Chrome on Android throws instead of showing
  // a notification. Frames of other sites may not ask for one.
  function canSignal() {
    var agent = navigator.userAgent;
    var isTablet = /Macintosh/.test(agent) && navigator.maxTouchPoints > 1;
    if (isTablet || /Android|Mobi|iPad/.test(agent) || window.top !== window) return false;
    try {
      // Without the permission, this shows nothing.
      if (Notification.permission !== 'granted') new Notification('').close();
    } catch (missing) { return false; }
    return document.hidden !== undefined;
  }

  function offerSignal() {
    var offer = document.getElementById('signal');
    if (!offer || !canSignal()) return;
    offer.hidden = false;
    attempt(function () { if (sessionStorage.getItem('preau-signal')) setSignal(); });
    offer.addEventListener('click', function () {
      if (signal) return;
      attempt(function () { Notification.requestPermission(); });
      setSignal();
      // The button is gone. The sentence in its place takes the focus, so screen readers read it.
      offer.tabIndex = -1;
      offer.focus();
    }, false);
  }

  function enter() {
    var to = data('to');
    // With a fragment, going to the same address would load nothing.
    if (location.hash && to === location.pathname + location.search) location.reload();
    else location.replace(to.indexOf('#') < 0 ? to + location.hash : to);
  }

  // The cookie has the gate watch the form, and shows that its user knows of an earlier attempt.
  function resend() {
    document.cookie = 'preau-kept=' + kept.getAttribute('data-missed') + ';SameSite=Lax;Max-Age=600';
    location.reload();
  }

  // Sends the kept form at most once, and never beside a reload by the user.
  function sendKept(turn) {
    show(turn);
    say('kept', kept.getAttribute('data-turn'));
    announce(text('kept'), true);
    var send = document.getElementById('send');
    if (send) {
      // The form may hold a password, and its user may have left the computer.
      send.hidden = false;
      // Near a limit, these say to save now, but the portal may have the form already.
      say('what', '');
      say('left', '');
      var button = send.querySelector('button');
      button.addEventListener('click', function () {
        // A second tap would send it twice. But the user may also decline the browser's question.
        button.disabled = true;
        setTimeout(function () { button.disabled = false; }, 20000);
        resend();
      }, false);
      document.title = text('kept');
    // Browsers treat a reload by script as a request of this site, with all its cookies.
    } else if (kept.getAttribute('data-from') === 'here' && !leaving) resend();
    leaving = true;
    due = Infinity;
  }

  function answered(turn) {
    var isIn = turn.state === 'seated' || turn.state === 'ending';
    var hadFailed = failures > 1;
    usualPause = turn.ask_in_s || 60;
    failures = 0;
    if (turn.state === 'called') return callUser(turn);
    enterBefore = 0;
    if (kept && isIn) return sendKept(turn);
    if (!kept && turn.state !== data('state')) {
      // The user is in, or the page needs other elements. If loading fails, the page polls again.
      later(20);
      if (data('to') !== null && isIn) {
        show(turn);
        announce(turn.page.title, true);
        enter();
      } else {
        location.reload();
      }
      return;
    }
    var message = turn.page.said !== text('said') && turn.page.said;
    show(turn);
    announce(message || summary(), hadFailed || message);
    // Near the end of a session, polls are more frequent, so that the user is warned in time.
    var pause = usualPause;
    if (turn.left_s !== null) pause = Math.min(pause, Math.max(5, turn.left_s / 2));
    later(Math.max(1, pause));
  }

  // A policy or a filter stops the polls, but may let the page through.
  function blocked() {
    if (kept) document.getElementById('by-hand').hidden = false;
    else setTimeout(function () { location.reload(); }, 8000);
  }

  // Backoff with jitter, so that users who lost the connection together don't come back together.
  function failed(request) {
    var asked = 0;
    try { asked = Number(request.getResponseHeader('Retry-After')) || 0; } catch (none) { asked = 0; }
    failures += 1;
    if (failures > 1 && request.status >= 200 && request.status < 429) blocked();
    // A user whose turn is near must be back as soon as the gate is.
    var pause = Math.min(40, 5 * Math.pow(2, failures - 1), Math.max(5, 2 * usualPause));
    later(Math.max(pause, Math.min(asked, 60)) * (0.75 + Math.random() / 2));
    say('failed', data('failed'));
    root.className = 'failing';
  }

  function poll() {
    if (polling) return;
    polling = true;
    clearTimeout(timer);
    var request = new XMLHttpRequest();
    request.open('GET', data('ask') + zone + (signal && document.hidden ? '&look=1' : ''), true);
    request.setRequestHeader('Accept', 'application/json');
    request.timeout = 20000;
    request.onreadystatechange = function () {
      if (request.readyState !== 4) return;
      polling = false;
      var turn = null;
      try { turn = JSON.parse(request.responseText); } catch (none) { turn = null; }
      if (turn && turn.state && turn.page) answered(turn); else failed(request);
    };
    request.send();
  }

  function useOwnZone() {
    if (data('offset') === null) return;
    zone = '&zone=' + encodeURIComponent(Intl.DateTimeFormat().resolvedOptions().timeZone);
    var isElsewhere = -new Date().getTimezoneOffset() !== Number(data('offset'));
    if (isElsewhere && /^(before|paused)$/.test(data('state'))) later(1);
  }

  // Polls as soon as a telephone wakes up.
  function awake() { if (!document.hidden && (enterBefore || Date.now() >= due)) poll(); }

  if (!window.XMLHttpRequest || !window.JSON) return;
  announced = summary();
  document.addEventListener('visibilitychange', awake, false);
  window.addEventListener('online', function () { if (failures > 0) poll(); }, false);
  window.addEventListener('beforeunload', function () { leaving = true; }, false);
  later(Number(data('in')));
  attempt(useOwnZone);
  offerSignal();
  document.addEventListener('securitypolicyviolation', function (event) {
    if (/^connect/.test(event.violatedDirective)) blocked();
  }, false);
  if (kept) document.getElementById('by-hand').hidden = true;
  document.body.setAttribute('data-polls', '');
}());
