// Builds DOM nodes. Strings always become text nodes, so data can never become markup.

/** Returns the first element that matches a selector. */
export const $ = (selector, root = document) => root.querySelector(selector);

const isPresent = (value) => value !== null && value !== undefined && value !== false;

/**
 * Replaces an element's children and returns it. It flattens arrays and skips null, undefined and
 * false.
 */
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter(isPresent));
  return element;
}

function createElement(namespace, name, children) {
  const [tag, ...classes] = name.split(".");
  const element = document.createElementNS(namespace, tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) {
      element.addEventListener(key.slice(2), value);
    } else if (isPresent(value)) {
      element.setAttribute(key, value === true ? "" : value);
    }
  }

  if (classes.length > 0) {
    element.classList.add(...classes.filter(Boolean));
  }

  return fill(element, children);
}

/**
 * Creates an element: h("a.button.primary", { href, onclick }, "text", child). The attributes are
 * optional.
 */
export const h = (name, ...children) => createElement("http://www.w3.org/1999/xhtml", name, children);

/** Like h, for SVG elements. */
export const svg = (name, ...children) => createElement("http://www.w3.org/2000/svg", name, children);

/** Creates a button that does not submit a form. key names its shortcut, if it has one. */
export const button = (text, onclick, key) =>
  h("button.button", { type: "button", onclick }, text, key && h("kbd", key));

// The SVG paths of each icon, keyed by CSS class.
const iconPaths = {
  ok: { fill: "M4 48a44 44 0 1 0 88 0a44 44 0 1 0-88 0z", stroke: "M27 50l14 14 29-32" },
  no: { fill: "M30 4h36l26 26v36L66 92H30L4 66V30z", stroke: "M33 33l30 30M63 33L33 63" },
  open: { fill: "M48 6L94 88H2z", stroke: "M48 38v22M48 75v.1" },
  paper: { outline: "M20 8h38l18 18v62H20zM34 44h28M34 64h28" },
  unread: { outline: "M8 30V8h22M66 8h22v22M88 66v22H66M30 88H8V66M24 48h48" },
};

/**
 * Creates a status icon: ok (circle), no (octagon), open (triangle), paper or unread. Screen
 * readers skip it unless it has a label.
 */
export function statusIcon(kind, label) {
  const aria = label ? { role: "img", "aria-label": label } : { "aria-hidden": "true" };
  const paths = Object.entries(iconPaths[kind]).map(([name, d]) => svg(`path.${name}`, { d }));
  return svg(`svg.status-icon.${kind}`, { viewBox: "0 0 96 96", ...aria }, paths);
}

/** Creates a notice. kind is open (yellow) or no (red). */
export const notice = (kind, ...children) =>
  h(`div.notice.${kind}`, { role: "alert" }, statusIcon(kind), h("div", children));

/** Offers text or bytes as a file to save. */
export function download(name, type, content) {
  const href = URL.createObjectURL(new Blob([content], { type }));
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
