// Elements and units that the operator's screens share.

import { fill, h, sign } from "../lib/dom.js";
import { t } from "../lib/text.js";

export const count = (n) => n.toLocaleString("en");
export const entries = (n) => count(n) + t(" 条", " entries");
export const size = (bytes) => (bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(2)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`);

export const headline = (kind, title, text) => h("div.state", sign(kind), h("div", h("h1", title), h("p", text)));
export const sheet = (title, aside, ...body) => h("section.sheet", h("div.head", h("h2", title), aside), body);
export const crumb = () => h("p.crumb", h("a", { href: "#" }, t("运行", "Operate")));
export const columns = (...names) => h("thead", h("tr", names.map((name) => h("th", name))));
export const scrolling = (label, table) => h("div.scroll", { tabindex: 0, role: "region", "aria-label": label }, table);

/** Lists [name, value] pairs, except those without a value. */
export const pairs = (...rows) => h("dl.pairs", rows.filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)]));

/** Like fill, but keeps the focus on the control with the same address or data-key. */
export function redraw(element, ...children) {
  const key = (e) => e.dataset.key ?? e.getAttribute("href");
  const focused = element.contains(document.activeElement) && key(document.activeElement);
  const matches = () => [...element.querySelectorAll("a, button")].filter((e) => key(e) === focused);
  const index = matches().indexOf(document.activeElement);
  fill(element, children);
  if (focused) matches()[index]?.focus({ preventScroll: true });
}
