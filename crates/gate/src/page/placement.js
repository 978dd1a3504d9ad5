// @ts-check
// Keeps the banner of `session.js` off the page's controls. No edge of the window is safe, and a
// page whose layout fills the window can't be pushed aside.
/* exported keepClear */

/** @typedef {{left: number, top: number, right: number, bottom: number}} Box */

// Shows a banner where it hides no control. Call the result with `true` when the banner has a new
// text, and with `null` to remove it. Each comment has one line, as the gate strips them by line.
/** @type {(banner: HTMLElement) => (shows: true | null) => void} */
function keepClear(banner) {
  var CONTROLS = 'a[href],button,input,select,textarea,summary,iframe,frame,[onclick],' +
    '[tabindex],[contenteditable],[role=button],[role=link],[role=tab],[role=menuitem]';
  var MARGIN = 8;
  var LOOK_MS = 2000;
  // If every place hides a control, the banner moves on after this many looks.
  var LOOKS = 4;
  var looks = 0;

  /** @type {(one: Box, other: Box) => number} The share of one box that another covers. */
  function share(one, other) {
    var width = Math.min(one.right, other.right) - Math.max(one.left, other.left);
    var height = Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top);
    if (width <= 0 || height <= 0) return 0;
    return width * height / (one.right - one.left) / (one.bottom - one.top);
  }
  /** @type {(left: number, top: number, size: {width: number, height: number}) => Box} */
  function box(left, top, size) {
    return { left: left, top: top, right: left + size.width, bottom: top + size.height };
  }
  /** @type {(page: Document, view: Box, found: Box[]) => Box[]} Adds the controls in view. */
  function controls(page, view, found) {
    [].forEach.call(page.querySelectorAll(CONTROLS), function (/** @type {Element} */ control) {
      var own = control.getBoundingClientRect();
      var at = box(view.left + own.left, view.top + own.top, own);
      if (banner.contains(control) || !share(at, view)) return;
      // Another site's frame counts as one control.
      var inner = /** @type {HTMLIFrameElement} */ (control).contentDocument;
      if (inner) controls(inner, at, found);
      else found.push(at);
    });
    return found;
  }
  /** @type {(at: Box, all: Box[]) => number} At least 1 if the middle of a control is hidden. */
  function harm(at, all) {
    return all.reduce(function (sum, it) {
      var x = (it.left + it.right) / 2;
      var y = (it.top + it.bottom) / 2;
      var hides = at.left <= x && x <= at.right && at.top <= y && y <= at.bottom;
      return sum + share(it, at) + Number(hides);
    }, 0);
  }

  // Only what is inside a modal dialog can be reached, and only a popover is drawn above it.
  /** @type {() => boolean} Returns whether the banner has moved. */
  function attach() {
    /** @type {Element} */
    var home = document.querySelector('body') || document.documentElement;
    var modal = 'dialog:modal';
    try {
      home = (document.activeElement || home).closest(modal) || document.querySelector(modal) || home;
    // eslint-disable-next-line no-unused-vars -- they need the binding too
    } catch (old) {
      // Old browsers know no such selector.
    }
    if (banner.parentNode === home) return false;
    home.appendChild(banner);
    if (banner.showPopover) {
      banner.popover = 'manual';
      banner.showPopover();
    }
    return true;
  }

  /** @type {(isNew: boolean) => void} */
  function place(isNew) {
    isNew = attach() || isNew;
    var now = banner.getBoundingClientRect();
    var view = box(0, 0, { width: innerWidth, height: innerHeight });
    var all = controls(document, view, []);
    var fits = isNew || now.right <= view.right && now.bottom <= view.bottom;
    looks = isNew || fits && harm(now, all) < 1 ? 0 : looks + 1;
    // The user may be about to click. But a pointer may also just rest there.
    var isAimedAt = looks < 2 * LOOKS && banner.querySelector('a:hover,button:hover');
    if (!isNew && (!looks || fits && isAimedAt)) return;
    var best = { harm: Infinity, left: MARGIN, top: MARGIN };
    var room = Math.max(0, view.right - now.width - 2 * MARGIN);
    for (var top = view.bottom - now.height - MARGIN; top >= 0; top -= 2 * MARGIN) {
      [4, 3, 5, 2, 6, 1, 7, 0, 8].forEach(function (eighths) {
        var at = box(MARGIN + room * eighths / 8, top, now);
        var own = harm(at, all) + (looks >= LOOKS ? 1000 * share(now, at) : 0);
        if (own < best.harm - 0.001) best = { harm: own, left: at.left, top: top };
      });
    }
    if (!isNew && fits && best.harm >= 1 && looks < LOOKS) return;
    looks = 0;
    banner.style.left = best.left + 'px';
    banner.style.top = best.top + 'px';
  }

  var timer = setInterval(function () { if (!document.hidden) place(false); }, LOOK_MS);
  return function (shows) {
    if (shows) return place(true);
    clearInterval(timer);
    if (banner.parentNode) banner.parentNode.removeChild(banner);
  };
}
