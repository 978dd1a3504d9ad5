// Changes the page only where it differs, so that a poll each second costs next to nothing.

export const get = (id) => document.getElementById(id);

// Names and reasons come from other people, and must not turn the words around them.
export const inOrder = (text) => String(text ?? '').replace(/\p{Bidi_Control}/gu, '\ufffd');

// Creates an element. Functions among the attributes listen to events.
export function create(tag, attributes = {}, ...children) {
  const element = tag === 'svg' || tag === 'path'
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else set(element, name, value);
  }
  element.append(...children.map((it) => (typeof it === 'string' ? inOrder(it) : it)));
  return element;
}

// Sets an attribute, or removes it for `null`, `undefined` and `false`.
export function set(element, name, value) {
  if (value === null || value === undefined || value === false) {
    if (element.hasAttribute(name)) element.removeAttribute(name);
    return;
  }
  const text = value === true ? '' : String(value);
  if (element.getAttribute(name) !== text) element.setAttribute(name, text);
}

export function say(element, text) {
  const shown = inOrder(text);
  if (element.textContent !== shown) element.textContent = shown;
}

// Sets a CSS property. The page's policy forbids `style` attributes.
export function style(element, name, value) {
  if (element.style.getPropertyValue(name) !== value) element.style.setProperty(name, value);
}

// Gives `parent` one child for each item, in this order. Each item has its own key, and children stay while their key does.
export function each(parent, items, key, make, update) {
  const old = new Map([...parent.children].map((child) => [child.dataset.key, child]));
  items.forEach((item, at) => {
    const name = String(key(item, at));
    let child = old.get(name);
    old.delete(name);
    if (!child) {
      child = make(item);
      child.dataset.key = name;
    }
    if (parent.children[at] !== child) parent.insertBefore(child, parent.children[at] ?? null);
    update?.(child, item, at);
  });
  for (const child of old.values()) child.remove();
}
