// @ts-check
// Keeps the user's session while the portal is down, and opens their page again by itself.
(function () {
  'use strict';
  // A forgotten tab gives up after half an hour.
  var polls = 90;
  /** @returns {void} */
  function poll() {
    var request = new XMLHttpRequest();
    request.open('GET', '/preau/turn');
    request.send();
    polls -= 1;
    if (polls > 0) {
      setTimeout(poll, 20000);
    }
  }
  poll();
  // A page that keeps a form has no such link. Only its user may send the form again.
  if (document.getElementById('retry')) {
    setTimeout(function () { location.reload(); }, 15000 + Math.random() * 15000);
  }
}());
