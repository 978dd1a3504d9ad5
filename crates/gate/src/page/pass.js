// @ts-check
// Posts the code in a pass's link, and an early one again when its time has come. Browsers never
// send a fragment, so no proxy can log it.
(function () {
  'use strict';
  // A class's browsers don't all ask in the same second.
  var SPREAD_MS = 3000;
  var field = /** @type {HTMLInputElement} */ (document.getElementById('code'));
  var form = /** @type {HTMLFormElement} */ (field.form);
  var to = /** @type {HTMLInputElement} */ (form.elements.namedItem('to'));
  var earlyS = form.getAttribute('data-early-s');
  /** @type {(state: string[] | null) => void} */
  function remember(state) {
    if (history.replaceState) history.replaceState(state, '', form.action.replace(/\?.*/, ''));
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
  var found = /^#code=([\w-]+)/.exec(location.hash);
  var given = found ? [found[1], to.value] : history.state;
  if (!given) return;
  field.value = given[0];
  to.value = given[1];
  // The computer's next user must not find the code in the history.
  remember(null);
  form.submit();
}());
