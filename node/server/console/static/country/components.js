// Components and helpers shared by the coordinator's screens.

import { api } from "../lib/api.js";
import { redraw } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";

/** Returns an api.Sentence in the user's language. */
export const localizedText = (sentence) => t(sentence.zh, sentence.en);

/** The icon for each api.Level. */
export const iconByLevel = { ok: "ok", notice: "ok", warning: "open", urgent: "no", unknown: "unread" };

export const fetchJSON = (path) => api(`../v1/${path}`, { timeout: 20_000 });
export const formatListNumber = (n) => t(`第 ${n} 号`, `No. ${n}`);
export const memberLink = ({ province, name }) => h("a", { href: `#member=${province}` }, localizedText(name));
export const muted = (...text) => h("span.muted", text);
export const emptyMessage = (text) => h("p.nothing", text);

/** Creates a notice that says what could not be loaded and why. */
const errorNotice = (description, error) =>
  notice(
    "no",
    h("strong", t(`读不到${description}。`, `Cannot load ${description}. `)),
    error.status ? error.message : t("节点没有应答。", "The node did not respond.")
  );

/**
 * Creates a panel that loads and fails independently of the rest of its screen. Its load() shows
 * render(await fetchData()). An error replaces the content, because an outdated healthy state must
 * not stay on the screen, and also empties dependentElements, which render fills. Unchanged data is
 * not redrawn, which preserves whatever the user has expanded or typed.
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
