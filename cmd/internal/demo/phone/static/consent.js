// The oldest request that waits for the holder. It takes the place of the code.

import { $, button, fill, h } from "/console/lib/dom.js";
import { clock, t } from "/console/lib/text.js";
import { call, everySecond } from "./call.js";

const decided = new Set(); // a list that was fetched before a decision still has the request
let shown;

/** Watches for requests. */
export function startConsents() {
  everySecond(async () => {
    const request = (await call("GET", "requests")).find((r) => !decided.has(r.id));
    if (request?.id !== shown) {
      show(request?.id, request && question(request));
    }
  });
}

function show(id, content) {
  shown = id;
  $("#wallet").hidden = Boolean(id);
  fill($("#request"), content);
}

function question(request) {
  const wanted =
    { copy: t("调取加注件", "A copy"), info: t("查询证照信息", "Licence details") }[request.operation] ??
    t("证照信息或加注件", "Licence details or a copy");
  const row = (name, value) => [h("dt", name), h("dd", value)];
  const agree = button(t("同意", "Agree"), () =>
    decide(request, "agree", t("已同意。窗口可以继续办理。", "You agreed. The clerk can now continue."))
  );
  agree.classList.add("first");
  return h(
    "div.asked.pad",
    h("h2", t("有单位申请使用您的证照", "An office is requesting your licence")),
    h(
      "dl",
      row(t("申请单位", "Office"), request.office),
      row(t("证照", "Licence"), request.licence),
      row(t("申请内容", "Request"), wanted),
      row(t("仅限用于", "Permitted use"), request.purpose),
      row(t("答复期限", "Respond by"), clock(request.expires))
    ),
    h(
      "p.buttons",
      button(t("拒绝", "Refuse"), () =>
        decide(request, "refuse", t("已拒绝。窗口得不到这份证照。", "You refused. The clerk will not receive your licence."))
      ),
      agree
    )
  );
}

function decide({ id }, decision, outcome) {
  call("POST", `requests/${encodeURIComponent(id)}/${decision}`).then(
    () => {
      decided.add(id);
      show(undefined, h("p.decided", outcome));
    },
    () => {}
  );
}
