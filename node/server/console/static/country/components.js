// What the coordinator's screens share.

import { api } from "../lib/api.js";
import { redraw } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";

/** Returns an api.Sentence in the user's language. */
export const localizedText = (sentence) => t(sentence.zh, sentence.en);

/** The sign of each api.Level. */
export const iconByLevel = { ok: "ok", notice: "ok", warning: "open", urgent: "no", unknown: "unread" };

export const fetchJSON = (path) => api(`../v1/${path}`, { timeout: 20_000 });
export const formatListNumber = (n) => t(`第 ${n} 号`, `No. ${n}`);
export const memberLink = ({ province, name }) => h("a", { href: `#member=${province}` }, localizedText(name));
export const muted = (...text) => h("span.muted", text);
export const emptyMessage = (text) => h("p.nothing", text);

/** Says that what could not be read, and why. */
const errorNotice = (description, error) =>
  notice(
    "no",
    h("strong", t(`读不到${description}。`, `Cannot load ${description}. `)),
    error.status ? error.message : t("节点没有应答。", "The node did not respond.")
  );

/**
 * Creates a part of a screen that loads and fails by itself. Its load() shows render(await read()).
 * An error replaces the content, because an old "all is well" must not stay on the screen.
 * Unchanged data is not drawn again, so what the user opened or typed stays. An error also empties
 * the elements in others, which render fills.
 */
export function createPanel(description, fetchData, render, dependentElements = []) {
  const element = h("div.part", emptyMessage(t(`正在读取${description}…`, `Loading ${description}…`)));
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
