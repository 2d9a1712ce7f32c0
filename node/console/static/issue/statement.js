// The box that shows what the country will be told, and asks for confirmation.

import { fill, h, notice } from "../lib/dom.js";
import { field, table } from "../lib/parts.js";
import { t } from "../lib/text.js";
import { profile } from "./requests.js";
import { count, explain, moment, numberOf, statuses, verbOf } from "./words.js";

/** Creates the first line of the box. */
export const speaker = () => h("p.who", t(`确认后，将以${profile.name}的名义向全国声明：`, `Once confirmed, ${profile.name} says nationwide:`));

/** Creates the statement from its lines. */
export const statement = (lines) => h("p.what", lines.map((line, i) => [i > 0 && h("br"), line]));

/** Creates the notice for a write with an unknown outcome. */
export const unknownOutcome = () =>
  notice("open", t("还不知道是否已记录，正在用同一编号重试。不会重复声明。", "It is not known yet whether this was recorded. Retrying with the same key; nothing is said twice."));

/** Disables the page's controls while action(report) runs. report(...children) fills messages, as does an APIError. */
export async function attempt(messages, action) {
  const focused = document.activeElement;
  const controls = messages.closest(".page").querySelectorAll("button:enabled, input:enabled");
  for (const control of controls) control.disabled = true;
  try {
    fill(messages, h("p.muted", { role: "status" }, t("正在发送…", "Sending…")));
    await action((...children) => fill(messages, children));
  } catch (error) {
    if (error.status === undefined) throw error;
    fill(messages, notice("no", explain(error)));
  } finally {
    for (const control of controls) control.disabled = false;
    focused.focus();
  }
}

/**
 * Creates a form that attempts action once the user has typed the last four digits of subject, or the number of lines.
 * Enter in the field does not submit, because a scanner ends with Enter.
 */
export function confirmation({ subject, lines, text, action }, ...buttons) {
  const [label, expected] = subject
    ? [t("输入编号后四位确认", "Type the last four digits of the number"), subject.slice(-4)]
    : [t("输入行数确认", "Type the number of lines"), String(lines)];
  const input = h("input.short", { id: "confirm", type: "text", autocomplete: "off" });
  const messages = h("div.messages");
  const onclick = () => {
    if (input.value.normalize("NFKC").toLowerCase().replace(/[\s,]/g, "") === expected) return attempt(messages, action);
    fill(messages, notice("no", t(`还没有发出。请${label}。`, `Nothing was sent. ${label}.`)));
    input.focus();
  };
  return h("div",
    h("p.muted.lead", t("声明会永久保留。改错了只能用“更正”收回，原声明仍可查到。", "A statement is permanent. Only a correction takes it back, and both stay visible.")),
    field(label, input), messages, h("div.buttons", h("button.button.final", { type: "button", onclick }, text), buttons));
}

/** Tells an authority that signs for itself how to send a file. */
export const ownSignature = (file) => [
  h("p.lead", t("本机关自己签名，浏览器里没有密钥。请在保管密钥的电脑上运行：", "This authority signs for itself, and the browser has no key. Run this where the key is:")),
  h("p.lead", h("code", `hutong issuer status --dir DIR --node ${location.origin} --file ${file}`)),
];

/** Creates the totals by status, and a table of the first events. An event may have an origin to show. */
export function summary(events, limit) {
  const totals = Object.entries(statuses).map(([name, { verb }]) => [verb, events.filter((e) => e.status === name).length]);
  const row = (e) => [
    [e.kind && e.kind !== "credential" && `${e.kind} `, h("span.mono", numberOf(e.subject)), e.origin && h("span.muted", " ", e.origin)], verbOf(e), e.reason ?? "–",
    [e.effective ? moment(e.effective) : t("声明时", "when said"), e.expires && t("，有效期至 ", ", expires ") + moment(e.expires)],
  ];
  const rest = events.length - limit;
  return [
    h("div.pad.sum", totals.map(([verb, n]) => n > 0 && h("div", verb, " ", h("b", count(n))))),
    table([t("编号", "Number"), t("改为", "Change"), t("原因", "Reason"), t("生效时间", "Effective")], events.slice(0, limit).map(row)),
    rest > 0 && h("p.pad.muted", t(`还有 ${count(rest)} 行`, `${count(rest)} more lines`)),
  ];
}
