// Computes for a moment, so that this browser gets a place while many bots come. It looks for a number whose SHA-256
// hash, together with the text in `data-work`, begins with 16 zero bits.
(function () {
  'use strict';
  var root = document.getElementById('turn');
  var text = root.getAttribute('data-work');
  var number = 0;
  var K = [];
  var START = [];

  // The constants of SHA-256: the first bits of the roots of the first prime numbers.
  function fraction(root) { return (root - Math.floor(root)) * 4294967296 | 0; }
  for (var n = 2; K.length < 64; n += 1) {
    var isPrime = true;
    for (var d = 2; d * d <= n; d += 1) if (n % d === 0) isPrime = false;
    if (isPrime) {
      if (START.length < 8) START.push(fraction(Math.sqrt(n)));
      K.push(fraction(Math.pow(n, 1 / 3)));
    }
  }

  function turn(word, bits) { return word >>> bits | word << 32 - bits; }

  // Returns the first 32 bits of the hash of a text of at most 55 characters.
  function hash(message) {
    var w = [];
    for (var i = 0; i < 16; i += 1) w[i] = 0;
    for (i = 0; i < message.length; i += 1) w[i >> 2] |= message.charCodeAt(i) << 24 - i % 4 * 8;
    w[i >> 2] |= 128 << 24 - i % 4 * 8;
    w[15] = message.length * 8;
    var s = START.slice();
    for (i = 0; i < 64; i += 1) {
      if (i > 15) {
        var x = w[i - 15];
        var y = w[i - 2];
        w[i] = w[i - 16] + (turn(x, 7) ^ turn(x, 18) ^ x >>> 3) + w[i - 7] + (turn(y, 17) ^ turn(y, 19) ^ y >>> 10) | 0;
      }
      var e = s[4];
      var a = s[0];
      var one = s[7] + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + (e & s[5] ^ ~e & s[6]) + K[i] + w[i] | 0;
      var two = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + (a & s[1] ^ a & s[2] ^ s[1] & s[2]) | 0;
      s = [one + two | 0, a, s[1], s[2], s[3] + one | 0, e, s[5], s[6]];
    }
    return s[0] + START[0] | 0;
  }

  function work() {
    for (var i = 0; i < 2000; i += 1) {
      if (hash(text + number) >>> 16 === 0) {
        var to = root.getAttribute('data-to') + location.hash;
        location.replace('/preau/enter?work=' + number + '&at=' + to);
        return;
      }
      number += 1;
    }
    setTimeout(work, 0);
  }
  work();
}());
