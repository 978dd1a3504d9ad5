// Passes the fragment of the address on to the gate's next page. Browsers never send it to servers.
(function () {
  'use strict';
  var ways = document.querySelectorAll('a[href^="/preau/"], form');
  for (var i = 0; i < ways.length; i += 1) {
    var name = ways[i].tagName === 'A' ? 'href' : 'action';
    ways[i].setAttribute(name, ways[i].getAttribute(name) + location.hash);
  }
}());
