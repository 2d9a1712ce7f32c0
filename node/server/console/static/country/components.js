// Components and helpers shared by the coordinator's screens.

import { api } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";

/** Returns an api.Sentence in the user's language. */
export const localizedText = (sentence) => t(sentence.zh, sentence.en);

/** The icon for each api.Level. */
export const iconByLevel = { ok: "ok", notice: "ok", warning: "open", urgent: "no", unknown: "unread" };

export const fetchJSON = (path) => api(`../v1/${path}`, { timeout: 20_000 });
export const formatListNumber = (n) => t(`第 ${n} 号`, `No. ${n}`);
export const memberLink = ({ province, name }) => h("a", { href: `#member=${province}` }, localizedText(name));
