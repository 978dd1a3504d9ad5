// @ts-check
// The page reloads itself unless its main script runs. No script can cancel a refresh, so this one
// keeps the browser from reading the refresh that follows it.
(function () {
  'use strict';
  if (document.readyState !== 'loading') return;
  window.addEventListener('load', function () {
    if (document.body.hasAttribute('data-polls')) return;
    setTimeout(function () { location.reload(); }, 10000);
  }, false);
  document.write('<noscript>');
}());
