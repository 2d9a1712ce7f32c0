// The simulated application form, which attaches the identity card once the holder has agreed.

import { $, button, download, fill, h, notice } from "/console/lib/dom.js";
import { startShell } from "/console/lib/shell.js";
import { t } from "/console/lib/text.js";
import { callDemo, decodeBase64 } from "./call.js";
import { showHandset } from "./handset.js";

const pollIntervalMs = 1000;
const fileName = "identity-card.pdf";

// Resolves to the node's last answer. The ID of a pending request is stored, so that the page
// resumes the request after a reload.
async function requestCard() {
  for (;;) {
    const answer = await callDemo("POST", `attachments?consent=${encodeURIComponent(sessionStorage.consentID ?? "")}`);
    if (answer.consent?.state !== "pending") {
      return answer;
    }

    sessionStorage.consentID = answer.consent.id;
    await new Promise((resolve) => setTimeout(resolve, pollIntervalMs));
  }
}

function explainFailure({ consent, zh, en }) {
  switch (consent?.state) {
    case "refused":
      return t("您已拒绝授权。", "You refused the request.");
    case "expired":
      return t("申请已过期，请重试。", "The request has expired. Try again.");
    default:
      return t(zh, en);
  }
}

function renderAnswer(answer) {
  if (!answer.file) {
    return notice("open", h("b", t("未添加任何附件。", "Nothing was attached. ")), explainFailure(answer));
  }

  return [
    notice(
      "ok",
      h("b", t(`已添加 ${fileName}。`, `Attached ${fileName}. `)),
      t("这份加注件由广东签章，注明了接收单位和用途。", "Guangdong sealed this copy, which states its recipient and purpose.")
    ),
    button(t("下载 PDF", "Download the PDF"), () => download(fileName, "application/pdf", decodeBase64(answer.file))),
  ];
}

async function attachCard() {
  $("#attach").disabled = true;
  fill($("#attachment"), h("p", t("请在手机上同意或拒绝。", "Agree or refuse on the phone.")));
  const answer = await requestCard().catch(() => ({ zh: "请重试。", en: "Try again." }));
  sessionStorage.removeItem("consentID");
  $("#attach").disabled = false;
  fill($("#attachment"), renderAnswer(answer)).scrollIntoView({ block: "nearest" });
}

startShell({ title: t("演示", "Demo"), watch: false });

callDemo("GET", "config").then(
  (config) => {
    showHandset($("#main"), config);
    $("#applicant").value = config.holder;
    $("#attach").onclick = attachCard;
    $("#attach").disabled = false;
    if (sessionStorage.consentID) {
      attachCard();
    }
  },
  () => {} // callDemo has already shown the error.
);
