// Says whether a receipt is genuine. It must never look like the verdict on a credential, so it has
// no green field and no large word.

import { h, notice, sign } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { clock, date, t } from "../lib/text.js";
import { typeNames } from "../lib/types.js";
import { faceOf, sentenceOf, textOf } from "../lib/verdict.js";
import { post } from "./verify.js";

const outcomes = {
  confirmed: [
    "paper",
    t("这是一张回执，回执属实", "This is a genuine receipt"),
    t("请核对纸面上的时间、结果和摘要与下面一致。", "Check that the time, result and digest on the printed receipt match those below."),
  ],
  refused: [
    "no",
    t("这张回执不属实", "This receipt is not genuine"),
    t("不要采信回执上的任何内容。", "Do not rely on anything that it says."),
  ],
  indeterminate: [
    "open",
    t("无法判定这张回执的真伪", "Cannot determine whether this receipt is genuine"),
    t("不要仅凭它办理，请向出具回执的省份核实。", "Do not rely on this receipt alone. Confirm it with the province that issued it."),
  ],
  "not-read": [
    "open",
    t("没有读到回执", "The receipt could not be read"),
    t("请再扫一次，或拍下回执上的二维码。", "Scan it again, or take a photo of its code."),
  ],
};

const unanswered = {
  outcome: "indeterminate",
  zh: "核验服务没有给出结果，请再试一次",
  en: "The service did not return a result. Try again.",
};

const moment = (time) => `${date(time)} ${clock(time, true)}`;
const pair = (name, value) => value && [h("dt", name), h("dd", value)];

// The requester may have chosen validAt, so the time of signing is shown too.
function statement({ receipt: r, reasons = [] }, names) {
  const [who, word] = [`${provinceName(r.province)} ${r.node}`, faceOf(r).word];
  return [
    h(
      "p.then",
      t(
        `回执记载：${who} 节点就 ${moment(r.validAt)} 这一时刻给出的结果是“${word}”。`,
        `The receipt states that node ${who} gave the result “${word}” as of ${moment(r.validAt)}.`
      )
    ),
    h(
      "dl.pairs",
      pair(t("当时的原因", "Reasons given"), reasons.map(sentenceOf).join(" ")),
      pair(
        t("证照类型", "Type"),
        r.type ?? Object.values(r.home?.types ?? {}).flat().map((code) => names?.get(code) ?? code).join(", ")
      ),
      pair(t("签发机关", "Issued by"), r.issuedIn && [provinceName(r.issuedIn), r.issuer].filter(Boolean).join(" · ")),
      pair(t("证照摘要", "Digest"), r.credential && h("span.mono", r.credential.slice(0, 16).match(/..../g).join(" "))),
      pair(t("答复编号", "Query ID"), r.home && h("span.mono", r.home.query)),
      pair(t("回执签署于", "Receipt signed"), moment(r.evaluatedAt))
    ),
  ];
}

const batchStatement = (b) =>
  h(
    "p.then",
    t(
      `回执记载：${provinceName(b.province)}于 ${moment(b.recorded)} 记入了机关 ${b.authority} 的第 ${b.number} 批状态。`,
      `The receipt states that on ${moment(b.recorded)}, ${provinceName(b.province)} logged batch ${b.number} of authority ${b.authority}.`
    )
  );

/** Asks the node about a receipt, which is text or a Blob, and returns the element with the answer. */
export async function checkReceipt(input) {
  // without a file's name, for which the route has no parameter
  const f = await post("../v1/receipts/check", input.slice()).catch(() => unanswered);
  const names = f.receipt?.home && (await typeNames());
  const [kind, title, advice] = outcomes[f.outcome] ?? outcomes.indeterminate;
  return h(
    `section.sheet.pad.past.${f.outcome}`,
    h("div.state", sign(kind), h("div", h("h1", title), h("p", textOf(f), t("。", " "), f !== unanswered && advice))),
    notice(
      "open",
      h(
        "strong",
        t(
          "回执不是证照，不说明证照现在是否有效。",
          "A receipt is not a credential, and does not show whether the credential is still valid. "
        )
      ),
      t("办理业务请扫描证照本身。", "To proceed, scan the credential itself.")
    ),
    f.receipt && statement(f, names),
    f.batch && batchStatement(f.batch)
  );
}
