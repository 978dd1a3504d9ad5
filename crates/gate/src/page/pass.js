// @ts-check
// Posts the code in a pass's link, and an early one again when its time has come. Browsers never
// send a fragment, so no proxy can log it.
(function () {
  'use strict';
  // A class's browsers don't all ask in the same second.
  var SPREAD_MS = 3000;
  var POLL_MS = 10000;
  var field = /** @type {HTMLInputElement} */ (document.getElementById('code'));
  var form = /** @type {HTMLFormElement} */ (field.form);
  var to = /** @type {HTMLInputElement} */ (form.elements.namedItem('to'));
  var earlyS = form.getAttribute('data-early-s');
  /** @type {(state: string[] | null) => void} */
  function remember(state) {
    if (history.replaceState) history.replaceState(state, '', form.action.replace(/[?#].*/, ''));
  }
  var ask = form.getAttribute('data-ask');
  var found = /^#code=([\w-]+)/.exec(location.hash);
  var without = /** @type {HTMLAnchorElement} */ (document.getElementById('without'));
  // Keeps the user's place. At their turn they need no code.
  function poll() {
    var request = new XMLHttpRequest();
    request.open('GET', String(ask), true);
    request.onload = function () {
      if (/^\{"state":"called"/.test(request.responseText)) location.replace(without.href);
    };
    request.send();
  }
  if (ask) setInterval(poll, POLL_MS);
  if (!found) {
    form.action += location.hash;
    without.href += location.hash;
  }
  if (earlyS) {
    // A reload starts over like the link, because the cookie of this request may be gone by then.
    remember([field.value, to.value]);
    // Timers stand still while a phone sleeps, and the clock doesn't.
    var dueMs = Date.now() + Number(earlyS) * 1000 + Math.random() * SPREAD_MS;
    var timer = setInterval(function () {
      if (Date.now() < dueMs) return;
      clearInterval(timer);
      remember(null);
      form.submit();
    }, 500);
    return;
  }
  var given = found ? [found[1], to.value] : history.state;
  if (!given) return;
  field.value = given[0];
  to.value = given[1];
  // The computer's next user must not find the code in the history.
  remember(null);
  form.submit();
}());
