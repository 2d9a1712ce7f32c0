// Shows one screen at a time, and has the parts that the screens share.

import { $, button, fill, h, sign } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { explain } from "./words.js";

/** The screens by name. Each is a function of a view and its own arguments. main.js fills the table. */
export const screens = {};

/**
 * What the open screen has set: onQueries, which takes dropped files; viewer, whose pages the keys
 * turn; and busy, while it sends a change.
 */
export let current = {};

let leaving = new AbortController();

/**
 * Opens a screen. Its view has page, the element; show(...children), which fills it; and signal,
 * which aborts when the user leaves. A screen that was left has a detached element, so a late
 * response never appears under another credential.
 */
export async function go(name, ...args) {
  leaving.abort();
  leaving = new AbortController();
  current = {};
  history.replaceState(null, "", location.pathname);
  const page = h("div.page", h("p.muted", { role: "status" }, t("正在读取…", "Loading…")));
  fill($("#main"), page);
  const show = (...children) => $("h1", fill(page, children))?.focus();
  try {
    await screens[name]({ page, show, signal: leaving.signal }, ...args);
  } catch (error) {
    show(
      crumb(),
      state(
        "open",
        t("没有完成", "Not completed"),
        explain(error),
        button(t("再试一次", "Try again"), () => go(name, ...args))
      )
    );
  }
}

/** Creates the way back to a credential, or to the start. */
export function crumb(credential) {
  const text = credential ? t("返回证照", "Back to the credential") : t("返回首页", "Back to the start");
  const onclick = () => (credential ? go("credential", credential.query) : go("home"));
  return h("p.crumb.noprint", h("button", { type: "button", onclick }, text));
}

/** Creates the sign and the sentence on top of a screen. */
export const state = (kind, title, detail, ...buttons) =>
  h("div.state", sign(kind), h("div", h("h1", { tabindex: -1 }, title), h("p", detail)), h("div.buttons", buttons));
