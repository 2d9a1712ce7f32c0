// Says whether a receipt is genuine. It must never look like the verdict on a credential, so it has
// no green background or large heading.

import { h, notice, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDate, formatTime, t } from "../lib/text.js";
import { fetchTypeNames } from "../lib/types.js";
import { localizedText, reasonSentence, resultStyleOf } from "../lib/verdict.js";
import { postCredential } from "./verify.js";

const outcomeMessages = {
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
    t("未识别到回执", "The receipt could not be read"),
    t("请再扫一次，或拍下回执上的二维码。", "Scan it again, or take a photo of its code."),
  ],
};

const noResponseFinding = {
  outcome: "indeterminate",
  zh: "核验服务没有给出结果，请再试一次",
  en: "The service did not return a result. Try again.",
};

const formatTimestamp = (time) => `${formatDate(time)} ${formatTime(time, true)}`;
const definition = (name, value) => value && [h("dt", name), h("dd", value)];

// The requester may have chosen validAt, so the time of signing is shown too.
function renderReceiptStatement({ receipt, reasons = [] }, typeNames) {
  const [nodeName, label] = [`${provinceName(receipt.province)} ${receipt.node}`, resultStyleOf(receipt).label];
  return [
    h(
      "p.then",
      t(
        `回执记载：${nodeName} 节点就 ${formatTimestamp(receipt.validAt)} 这一时刻给出的结果是“${label}”。`,
        `The receipt states that node ${nodeName} gave the result “${label}” as of ${formatTimestamp(receipt.validAt)}.`
      )
    ),
    h(
      "dl.pairs",
      definition(t("当时的原因", "Reasons given"), reasons.map(reasonSentence).join(" ")),
      definition(
        t("证照类型", "Type"),
        receipt.type ??
          Object.values(receipt.home?.types ?? {}).flat().map((code) => typeNames?.get(code) ?? code).join(", ")
      ),
      definition(
        t("签发机关", "Issued by"),
        receipt.issuedIn && [provinceName(receipt.issuedIn), receipt.issuer].filter(Boolean).join(" · ")
      ),
      definition(
        t("证照摘要", "Digest"),
        receipt.credential && h("span.mono", receipt.credential.slice(0, 16).match(/..../g).join(" "))
      ),
      definition(t("答复编号", "Query ID"), receipt.home && h("span.mono", receipt.home.query)),
      definition(t("回执签署于", "Receipt signed"), formatTimestamp(receipt.evaluatedAt))
    ),
  ];
}

const renderBatchStatement = (batch) =>
  h(
    "p.then",
    t(
      `回执记载：${provinceName(batch.province)}于 ${formatTimestamp(batch.recorded)} 记入了机关 ${batch.authority} 的第 ${batch.number} 批状态。`,
      `The receipt states that on ${formatTimestamp(batch.recorded)}, ${provinceName(batch.province)} logged batch ${batch.number} of authority ${batch.authority}.`
    )
  );

/** Asks the node about a receipt, which is text or a Blob, and returns the element with the answer. */
export async function checkReceipt(input) {
  // slice drops the file name, for which this route has no parameter.
  const finding = await postCredential("../v1/receipts/check", input.slice()).catch(() => noResponseFinding);
  const typeNames = finding.receipt?.home && (await fetchTypeNames());
  const [kind, title, advice] = outcomeMessages[finding.outcome] ?? outcomeMessages.indeterminate;
  return h(
    `section.sheet.pad.past.${finding.outcome}`,
    h(
      "div.state",
      statusIcon(kind),
      h("div", h("h1", title), h("p", localizedText(finding), t("。", " "), finding !== noResponseFinding && advice))
    ),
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
    finding.receipt && renderReceiptStatement(finding, typeNames),
    finding.batch && renderBatchStatement(finding.batch)
  );
}
