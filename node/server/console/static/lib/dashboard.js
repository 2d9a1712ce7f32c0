// Components of the self-refreshing dashboards for the operator and the coordinator.

import { fill, h, notice, statusIcon } from "./dom.js";
import { provinceGrid } from "./provinces.js";
import { t } from "./text.js";

export const formatCount = (n) => n.toLocaleString("en");

export const headline = (kind, title, text) => h("div.state", statusIcon(kind), h("div", h("h1", title), h("p", text)));
export const sheet = (title, aside, ...body) => h("section.sheet", h("div.head", h("h2", title), aside), body);
export const muted = (...text) => h("span.muted", text);
export const emptyMessage = (text) => h("p.nothing", text);
export const tableHeader = (...names) => h("thead", h("tr", names.map((name) => h("th", name))));
export const scrollRegion = (label, table) =>
  h("div.scroll", { tabindex: 0, role: "region", "aria-label": label }, table);

/** Creates a table that becomes cards on a phone. Each row is an array of cells. */
export function stackTable(headings, rows, emptyText) {
  if (rows.length === 0) {
    return emptyMessage(emptyText);
  }

  const renderRow = (cells) => h("tr", cells.map((cell, i) => h("td", { "data-h": i > 0 && headings[i] }, cell)));
  return h("table.stack.plain", tableHeader(...headings), h("tbody", rows.map(renderRow)));
}

/** Creates a search box. It calls onSearch when the user has stopped typing; read the text with value(). */
export function searchBox(onSearch) {
  let timer;
  const oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(onSearch, 300);
  };
  const input = h("input", { type: "search", maxlength: 100, placeholder: t("名称或代码", "Name or code"), oninput });
  return {
    element: h("label.find", t("查找 ", "Find "), input),
    // The node accepts at most eight words.
    value: () => input.value.trim().split(/\s+/).slice(0, 8).join(" "),
  };
}

/** Lists [name, value] pairs, except those without a value. */
export const definitionList = (...rows) =>
  h("dl.pairs", rows.filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)]));

/**
 * Shows a row of key figures, each { label, value, unit, isAlarming }. value is a number or a text.
 * Falsy arguments are skipped.
 */
export function figures(...items) {
  const renderFigure = ({ label, value, unit, isAlarming }) =>
    h(
      "div",
      h("dt", label),
      h("dd", isAlarming && statusIcon("open"), value.toLocaleString("en"), unit && h("small", ` ${unit}`))
    );
  return h("dl.figures", items.filter(Boolean).map(renderFigure));
}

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

/** Creates a notice that says what could not be loaded and why. */
const errorNotice = (description, error) =>
  notice(
    "no",
    h("strong", t(`无法获取${description}。`, `Cannot load ${description}. `)),
    error.status ? error.message : t("节点无响应。", "The node did not respond.")
  );

/**
 * Creates a panel that loads and fails independently of the rest of its screen. Its load() shows
 * render(await fetchData()). An error replaces the content, because an outdated healthy state must
 * not stay on the screen, and also empties dependentElements, which render fills. Unchanged data is
 * not redrawn, which preserves whatever the user has expanded or typed.
 */
export function createPanel(description, fetchData, render, dependentElements = []) {
  const element = h("div.part", emptyMessage(t(`正在加载${description}…`, `Loading ${description}…`)));
  let renderedJSON;
  let latestRequestID = 0;

  async function load() {
    const requestID = ++latestRequestID;
    const { data, error } = await fetchData().then((data) => ({ data }), (error) => ({ error }));
    const newJSON = JSON.stringify(error?.message ?? data);
    if (requestID !== latestRequestID || newJSON === renderedJSON) {
      return;
    }

    renderedJSON = newJSON;
    if (error) {
      dependentElements.forEach((dependent) => redraw(dependent));
    }

    redraw(element, error ? errorNotice(description, error) : render(data));
  }

  return { element, load };
}
