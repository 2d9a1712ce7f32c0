// Components shared by the pages that have forms.

import { h } from "./dom.js";

/** Creates a titled sheet. */
export const sheet = (title, note, ...children) =>
  h("section.sheet", h("div.head", h("h2", title), h("span.muted", note)), children);

/** Creates a table that becomes cards on a phone. */
export const table = (headings, rows) =>
  h(
    "table.stack",
    h("thead", h("tr", headings.map((text) => h("th", text)))),
    h("tbody", rows.map((row) => h("tr", row.map((cell) => h("td", cell)))))
  );

/** Creates a labelled field around an input that has an id. */
export function field(label, input, hint) {
  if (hint) {
    input.setAttribute("aria-describedby", `${input.id}-hint`);
  }

  return h(
    "div.field",
    h("label", { for: input.id }, label),
    hint && h("p.hint", { id: `${input.id}-hint` }, hint),
    input
  );
}

/** Creates the main button of a screen. */
export const primaryButton = (text, onclick) => h("button.button.primary", { type: "button", onclick }, text);

/** Resolves after a number of milliseconds. */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
