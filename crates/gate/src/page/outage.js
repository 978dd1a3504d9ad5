// @ts-check
// Keeps the user's session while the portal is down, and opens their page again by itself.
(function () {
  'use strict';
  var script = document.getElementById('keep');
  var everyMs = 1000 * Number(script && script.getAttribute('data-every'));
  // A forgotten tab gives up after half an hour.
  var end = Date.now() + 1800000;
  /** @returns {void} */
  function poll() {
    var request = new XMLHttpRequest();
    request.open('GET', '/preau/turn');
    request.send();
    if (Date.now() < end) {
      setTimeout(poll, everyMs);
    }
  }
  poll();
  document.body.setAttribute('data-polls', '');
  // A page that keeps a form has no such link. Only its user may send the form again.
  if (document.getElementById('retry')) {
    setTimeout(function () { location.reload(); }, 15000 + Math.random() * 15000);
  }
}());
