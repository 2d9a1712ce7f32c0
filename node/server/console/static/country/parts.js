// What the coordinator's screens share.

import { api } from "../lib/api.js";
import { redraw } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";

/** Returns an api.Sentence in the user's language. */
export const say = (sentence) => t(sentence.zh, sentence.en);

/** The sign of each api.Level. */
export const signs = { ok: "ok", notice: "ok", warning: "open", urgent: "no", unknown: "unread" };

export const get = (path) => api(`../v1/${path}`, { timeout: 20_000 });
export const listNumber = (n) => t(`第 ${n} 号`, `No. ${n}`);
export const memberLink = ({ province, name }) => h("a", { href: `#member=${province}` }, say(name));
export const muted = (...text) => h("span.muted", text);
export const nothing = (text) => h("p.nothing", text);

/** Says that what could not be read, and why. */
const failure = (what, error) =>
  notice(
    "no",
    h("strong", t(`读不到${what}。`, `Cannot load ${what}. `)),
    error.status ? error.message : t("节点没有应答。", "The node did not respond.")
  );

/**
 * Creates a part of a screen that loads and fails by itself. Its load() shows render(await read()).
 * An error replaces the content, because an old "all is well" must not stay on the screen.
 * Unchanged data is not drawn again, so what the user opened or typed stays. An error also empties
 * the elements in others, which render fills.
 */
export function part(what, read, render, others = []) {
  const element = h("div.part", nothing(t(`正在读取${what}…`, `Loading ${what}…`)));
  let shown;
  let latest = 0;

  async function load() {
    const turn = ++latest;
    const { data, error } = await read().then((data) => ({ data }), (error) => ({ error }));
    const next = JSON.stringify(error?.message ?? data);
    if (turn !== latest || next === shown) {
      return;
    }

    shown = next;
    if (error) {
      others.forEach((other) => redraw(other));
    }

    redraw(element, error ? failure(what, error) : render(data));
  }

  return { element, load };
}
