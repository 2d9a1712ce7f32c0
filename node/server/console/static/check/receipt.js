// Shows a signed receipt (docs/spec.md) for printing on A5.

import { button, download, h, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDate, formatTime, loadSetting, t } from "../lib/text.js";
import {
  actionableReasons,
  credentialTypeOf,
  describeEvidence,
  describeMissingExpiry,
  explainsMissingExpiry,
  explainVerdict,
  isUntypedFile,
  provinceOf,
  reasonSentence,
  resultStyleOf,
} from "../lib/verdict.js";

function renderQRCode(base64) {
  const src = URL.createObjectURL(
    new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))], { type: "image/png" })
  );
  return h("img", {
    src,
    alt: t("回执的签名二维码", "The signed receipt as a QR code"),
    onload: () => URL.revokeObjectURL(src),
  });
}

/** Returns the element for a response of POST /v1/verify/receipt. */
export function renderReceipt({ verdict, province, node, envelope, png }, onClose) {
  const { kind, label } = resultStyleOf(verdict);
  const definition = (name, value) => value && [h("dt", name), h("dd", value)];
  const warnings = verdict.result === "valid" ? actionableReasons(verdict).map(reasonSentence) : [];
  return h(
    "article.receipt",
    h(
      "p.buttons",
      h("button.button.primary", { type: "button", onclick: () => window.print() }, t("打印", "Print"), h("kbd", "F8")),
      button(t("保存文件", "Save as a file"), () => download("receipt.json", "application/json", envelope)),
      button(t("返回核验", "Back"), onClose, "Esc")
    ),
    h("h1", t(isUntypedFile(verdict) ? "签章文件核验回执" : "电子证照核验回执", "Verification receipt")),
    h(
      "div.result",
      statusIcon(kind),
      h("div", h("b", label), h("p", [explainVerdict(verdict), ...warnings].join(t("", " "))))
    ),
    h(
      "dl.pairs",
      definition(t("核验时间", "Checked"), `${formatDate(verdict.validAt)} ${formatTime(verdict.validAt, true)}`),
      definition(t("证照类型", "Type"), credentialTypeOf(verdict)),
      definition(
        t("签发机关", "Issued by"),
        verdict.issuer ? `${provinceOf(verdict)} · ${verdict.issuer.name}` : provinceOf(verdict)
      ),
      definition(t("有效期", "Validity"), explainsMissingExpiry(verdict) && describeMissingExpiry(verdict.credential)),
      definition(
        t(isUntypedFile(verdict) ? "文件摘要" : "证照摘要", "Digest"),
        verdict.credential && h("span.mono", verdict.credential.digest.slice(0, 16).match(/..../g).join(" "))
      ),
      definition(t("答复编号", "Query ID"), verdict.home && h("span.mono", verdict.home.query)),
      definition(t("核验单位", "Workstation"), loadSetting("workstation")),
      definition(t("核验节点", "Node"), `${provinceName(province)} ${node}`),
      definition(t("数据依据", "Evidence"), describeEvidence(verdict))
    ),
    h(
      "div.proof",
      renderQRCode(png),
      h(
        "div",
        h(
          "p.note",
          t(
            "本回执只说明核验时刻的结果，不含持证人信息，不能代替证照。同一证照再次核验，证照摘要不变。",
            "This receipt states the result at the time of the check. It does not name the holder or replace the credential."
          )
        ),
        h(
          "p.note",
          t(
            "查验真伪：在任一省份的互通核验页扫描或拍下此二维码，不用登录。",
            "To check this receipt, scan or photograph its code on the Hutong check page of any province. You do not need to sign in."
          )
        )
      )
    ),
    h("dl.signs", h("dt", t("经办人", "Clerk")), h("dd"), h("dt", t("日期", "Date")), h("dd"))
  );
}
