// Parts of the pages that show a state and refresh it: the operator's and the coordinator's.

import { fill, h, sign } from "./dom.js";
import { provinceGrid } from "./provinces.js";
import { t } from "./text.js";

export const count = (n) => n.toLocaleString("en");

export const headline = (kind, title, text) => h("div.state", sign(kind), h("div", h("h1", title), h("p", text)));
export const sheet = (title, aside, ...body) => h("section.sheet", h("div.head", h("h2", title), aside), body);
export const columns = (...names) => h("thead", h("tr", names.map((name) => h("th", name))));
export const scrolling = (label, table) => h("div.scroll", { tabindex: 0, role: "region", "aria-label": label }, table);

/** Lists [name, value] pairs, except those without a value. */
export const pairs = (...rows) =>
  h("dl.pairs", rows.filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)]));

/** Like fill, but keeps the focus on the control with the same address or data-key. */
export function redraw(element, ...children) {
  const key = (e) => e.dataset.key ?? e.getAttribute("href");
  const focused = element.contains(document.activeElement) && key(document.activeElement);
  const matches = () => [...element.querySelectorAll("a, button")].filter((e) => key(e) === focused);
  const index = matches().indexOf(document.activeElement);
  fill(element, children);
  if (focused) {
    matches()[index]?.focus({ preventScroll: true });
  }
}

/**
 * Like provinceGrid, for tiles that are links. The grid is one stop for Tab; the arrows move within
 * it.
 */
export function linkGrid(describe, codes) {
  const element = provinceGrid(describe, codes);
  const links = [...element.querySelectorAll("a")];
  const rove = (current) => links.forEach((a) => (a.tabIndex = a === current ? 0 : -1));
  rove(links[0]);
  element.setAttribute("role", "toolbar");
  element.setAttribute("aria-label", t("各省数据", "Provinces"));
  element.addEventListener("focusin", (event) => rove(event.target));
  element.addEventListener("keydown", (event) => {
    const move = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1 }[event.key];
    if (!move) {
      return;
    }

    event.preventDefault();
    links[links.indexOf(event.target) + move]?.focus();
  });

  return element;
}
