// Creates elements from plain values. Text always becomes a text node, so it can't contain HTML.

/**
 * Creates an element. Properties that start with "on" are listeners, others are attributes; false and undefined are ignored.
 * @param {string} tag
 * @param {Record<string, any>|null} [properties]
 * @param {...any} children elements, texts, lists of them; null, undefined and false are ignored
 * @returns {HTMLElement}
 */
export const h = (tag, properties, ...children) => /** @type {HTMLElement} */ (fill(document.createElement(tag), properties, children));

/** The same for SVG elements. @param {string} tag @param {Record<string, any>|null} [properties] @param {...any} children */
export const svg = (tag, properties, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), properties, children);

/** @param {Element} element @param {Record<string, any>|null|undefined} properties @param {any[]} children */
function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (name.startsWith('on')) /** @type {any} */ (element)[name] = value;
    else if (value !== undefined && value !== false) element.setAttribute(name, value === true ? '' : String(value));
  }
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false).map((child) =>
    child instanceof Node ? child : String(child)));
  return element;
}

const listeners = ['onclick', 'oninput', 'onchange', 'onsubmit'];

/**
 * Updates the children of `to` to those of `from`. Unchanged elements are kept, with their focus, selection and scroll position.
 * @param {Node} to
 * @param {Node} from
 */
export function morph(to, from) {
  const fresh = [...from.childNodes];
  for (const [i, now] of fresh.entries()) {
    const before = to.childNodes[i];
    if (!before) to.appendChild(now);
    else if (before.nodeName !== now.nodeName || key(before) !== key(now)) to.replaceChild(now, before);
    else if (before instanceof Element && now instanceof Element) {
      for (const {name} of [...before.attributes]) if (!now.hasAttribute(name)) before.removeAttribute(name);
      for (const {name, value} of now.attributes) if (before.getAttribute(name) !== value) before.setAttribute(name, value);
      for (const name of listeners) /** @type {any} */ (before)[name] = /** @type {any} */ (now)[name];
      if (!before.hasAttribute('data-own')) morph(before, now);
    } else if (before.nodeValue !== now.nodeValue) before.nodeValue = now.nodeValue;
  }
  while (to.childNodes.length > fresh.length) to.lastChild?.remove();
}

/** @param {Node} node */
const key = (node) => node instanceof Element ? node.getAttribute('data-key') : null;

/** @param {string} id of an element in the HTML file */
export const byID = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
