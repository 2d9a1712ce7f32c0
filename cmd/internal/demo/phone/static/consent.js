// Shows the oldest request that is waiting for the holder's consent, in place of the code.

import { $, button, fill, h } from "/console/lib/dom.js";
import { formatTime, t } from "/console/lib/text.js";
import { callDemo, repeatEverySecond } from "./call.js";
import { translateSpecimen } from "./specimens.js";

const decidedIDs = new Set(); // A list fetched just before a decision still contains the request.
let visibleRequestID;

/** Watches for requests. */
export function startConsents() {
  repeatEverySecond(async () => {
    const request = (await callDemo("GET", "requests")).find((r) => !decidedIDs.has(r.id));
    if (request?.id !== visibleRequestID) {
      showRequest(request?.id, request && renderRequest(request));
    }
  });
}

function showRequest(id, content) {
  visibleRequestID = id;
  $("#wallet").hidden = Boolean(id);
  fill($("#request"), content);
  if (id) {
    $("#request").scrollIntoView({ block: "center" });
  }
}

function renderRequest(request) {
  const operationLabel =
    { copy: t("调取加注件", "A copy"), info: t("查询证照信息", "Licence details") }[request.operation] ??
    t("证照信息或加注件", "Licence details or a copy");
  const row = (name, value) => [h("dt", name), h("dd", value)];
  const agreeButton = button(t("同意", "Agree"), () =>
    submitDecision(request, "agree", t("已同意。对方可以继续办理。", "You agreed. The office can now continue."))
  );
  agreeButton.classList.add("suggested");
  return h(
    "div.asked.pad",
    h("h2", t("有单位申请使用您的证照", "An office is requesting your licence")),
    h(
      "dl",
      row(t("申请单位", "Office"), request.office),
      row(t("证照", "Licence"), translateSpecimen(request.licence)),
      row(t("申请内容", "Request"), operationLabel),
      row(t("仅限用于", "Permitted use"), translateSpecimen(request.purpose)),
      row(t("答复期限", "Respond by"), formatTime(request.expires))
    ),
    h(
      "p.buttons",
      button(t("拒绝", "Refuse"), () =>
        submitDecision(request, "refuse", t("已拒绝。对方得不到这份证照。", "You refused. The office will not receive your licence."))
      ),
      agreeButton
    )
  );
}

function submitDecision({ id }, decision, outcomeText) {
  callDemo("POST", `requests/${encodeURIComponent(id)}/${decision}`).then(
    () => {
      decidedIDs.add(id);
      showRequest(undefined, h("p.decided", outcomeText));
    },
    () => {}
  );
}
