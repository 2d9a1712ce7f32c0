// Shows a signed receipt (docs/spec.md) for printing on A5.

import { button, download, h, sign } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { clock, date, setting, t } from "../lib/text.js";
import {
  evidenceOf,
  expiryNoteOf,
  explain,
  faceOf,
  findings,
  isFile,
  provinceOf,
  sentenceOf,
  typeOf,
} from "../lib/verdict.js";

function qrCode(base64) {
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
export function renderReceipt({ verdict: v, province, node, envelope, png }, onClose) {
  const { kind, word } = faceOf(v);
  const pair = (name, value) => value && [h("dt", name), h("dd", value)];
  const warnings = v.result === "valid" ? [...findings(v), expiryNoteOf(v)].filter(Boolean).map(sentenceOf) : [];
  return h(
    "article.receipt",
    h(
      "p.buttons",
      h("button.button.first", { type: "button", onclick: () => window.print() }, t("打印", "Print"), h("kbd", "F8")),
      button(t("保存文件", "Save as a file"), () => download("receipt.json", "application/json", envelope)),
      button(t("返回核验", "Back"), onClose, "Esc")
    ),
    h("h1", t(isFile(v) ? "签章文件核验回执" : "电子证照核验回执", "Verification receipt")),
    h("div.result", sign(kind), h("div", h("b", word), h("p", [explain(v), ...warnings].join(t("", " "))))),
    h(
      "dl.pairs",
      pair(t("核验时间", "Checked"), `${date(v.validAt)} ${clock(v.validAt, true)}`),
      pair(t("证照类型", "Type"), typeOf(v)),
      pair(t("签发机关", "Issued by"), v.issuer ? `${provinceOf(v)} · ${v.issuer.name}` : provinceOf(v)),
      pair(
        t(isFile(v) ? "文件摘要" : "证照摘要", "Digest"),
        v.credential && h("span.mono", v.credential.digest.slice(0, 16).match(/..../g).join(" "))
      ),
      pair(t("答复编号", "Query ID"), v.home && h("span.mono", v.home.query)),
      pair(t("核验单位", "Workstation"), setting("workstation")),
      pair(t("核验节点", "Node"), `${provinceName(province)} ${node}`),
      pair(t("数据依据", "Evidence"), evidenceOf(v))
    ),
    h(
      "div.proof",
      qrCode(png),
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
