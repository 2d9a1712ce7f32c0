// Components of the self-refreshing dashboards for the operator and the coordinator.

import { fill, h, statusIcon } from "./dom.js";
import { provinceGrid } from "./provinces.js";
import { t } from "./text.js";

export const formatCount = (n) => n.toLocaleString("en");

export const headline = (kind, title, text) => h("div.state", statusIcon(kind), h("div", h("h1", title), h("p", text)));
export const sheet = (title, aside, ...body) => h("section.sheet", h("div.head", h("h2", title), aside), body);
export const tableHeader = (...names) => h("thead", h("tr", names.map((name) => h("th", name))));
export const scrollRegion = (label, table) =>
  h("div.scroll", { tabindex: 0, role: "region", "aria-label": label }, table);

/** Creates a search box. It calls onSearch when the user has stopped typing; read the text with value(). */
export function searchBox(onSearch) {
  let timer;
  const oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(onSearch, 300);
  };
  const input = h("input", { type: "search", maxlength: 100, oninput });
  return {
    element: h("label.find", t("查找 ", "Find "), input),
    // The node accepts at most eight words.
    value: () => input.value.trim().split(/\s+/).slice(0, 8).join(" "),
  };
}

/** Lists [name, value] pairs, except those without a value. */
export const definitionList = (...rows) =>
  h("dl.pairs", rows.filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)]));

/** Like fill, but keeps the focus on the control with the same address or data-key. */
export function redraw(element, ...children) {
  const focusKeyOf = (e) => e.dataset.key ?? e.getAttribute("href");
  const focusedKey = element.contains(document.activeElement) && focusKeyOf(document.activeElement);
  const matchingControls = () => [...element.querySelectorAll("a, button")].filter((e) => focusKeyOf(e) === focusedKey);
  const index = matchingControls().indexOf(document.activeElement);
  fill(element, children);
  if (focusedKey) {
    matchingControls()[index]?.focus({ preventScroll: true });
  }
}

/**
 * Like provinceGrid, for tiles that are links. The grid is a single tab stop, and the arrow keys
 * move within it.
 */
export function linkGrid(describeTile, codes) {
  const element = provinceGrid(describeTile, codes);
  const links = [...element.querySelectorAll("a")];
  const setTabStop = (activeLink) => links.forEach((a) => (a.tabIndex = a === activeLink ? 0 : -1));
  setTabStop(links[0]);
  element.setAttribute("role", "toolbar");
  element.setAttribute("aria-label", t("各省数据", "Provinces"));
  element.addEventListener("focusin", (event) => setTabStop(event.target));
  element.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1 }[event.key];
    if (!step) {
      return;
    }

    event.preventDefault();
    links[links.indexOf(event.target) + step]?.focus();
  });

  return element;
}
