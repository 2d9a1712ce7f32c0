// A follow-up requests a copy of a known licence, or files an objection to it, without the clerk
// having to type its details. Follow-ups start from the check page or from search results.

import { $, button, fill, h } from "../lib/dom.js";
import { formatTime, t } from "../lib/text.js";
import { awaitConsent, copyReceivedSheet } from "./copy.js";
import { answerSheet, errorNotice, matterFields, matterOf, queryForm, unansweredSheet } from "./form.js";
import { filingForm } from "./objections.js";

const followUpLifetimeMs = 15 * 60_000; // the same as a session's idle timeout

// Masks all but the first character, as a home province does. A follow-up may stay on the screen
// while the next person is served.
const maskName = (name) =>
  name.includes("*") ? name : [...name].map((c, i, all) => (i === 0 && all.length > 1 ? c : "*")).join("");

/**
 * Starts a follow-up of the kind "copy" or "object" and returns its element, which the caller
 * attaches at once. Removing it ends the follow-up. It has the class "pending" while removing it
 * would lose a request or an unsaved copy. licence is { identifier, province, typeName, holder,
 * purpose, holderCode?, matter?, case? }. createAPICaller(body) returns a function like callAPI.
 */
export function startFollowUp(kind, licence, createAPICaller) {
  const body = h("div.pad", { "aria-live": "polite" });
  const subtitle = [licence.typeName, maskName(licence.holder ?? ""), formatTime(Date.now())]
    .filter(Boolean)
    .join(" · ");
  const title = kind === "copy" ? t("调取加注件", "Get a copy") : t("提出异议", "File an objection");
  const element = h(
    "section.sheet.follow-up",
    h(
      "div.head",
      h("div", h("h2", { tabindex: -1 }, title), h("p", subtitle)),
      button(t("关闭", "Close"), () => element.remove())
    ),
    body
  );
  setTimeout(() => element.remove(), followUpLifetimeMs);
  if (kind === "copy") {
    requestCopy(element, body, { ...licence }, createAPICaller(body));
  } else {
    fill(
      body,
      filingForm(licence.identifier, createAPICaller(body), (objection) => fill(body, objectionFiledSheet(objection)))
    );
  }

  return element;
}

const objectionFiledSheet = (objection) =>
  answerSheet(
    "ok",
    t("异议已提交", "Objection filed"),
    t(objection.zh, objection.en),
    h("a.button", { href: `services.html#objections=${objection.id}`, target: "_blank" }, t("查看进展", "View progress"))
  );

// Requests a copy with the holder's code, or else with the office's own permission, and asks the
// holder if the home province requires consent. The code is kept in licence until it has been used.
async function requestCopy(element, body, licence, callAPI) {
  const { identifier, province, purpose, matter } = licence;
  const query = { identifier, province, purpose, matter, case: licence.case };
  const request = () =>
    callAPI("queries", { ...query, operation: "copy", format: "pdf", holderCode: licence.holderCode });
  const retry = (overrides) => requestCopy(element, body, { ...licence, ...overrides }, callAPI);
  element.classList.add("pending");
  fill(body, h("p.muted", t("正在向发证省申请…", "Contacting the home province…")));
  try {
    let answer = await request();
    const needsConsent = answer.reason?.startsWith("code-") || answer.reason === "original-not-allowed";
    if (needsConsent && body.isConnected) {
      licence.holderCode = await awaitConsent(query, body, callAPI);
      answer = licence.holderCode && (await request());
    }

    if (answer?.outcome === "answered") {
      return fill(body, copyReceivedSheet(answer, query, () => element.classList.remove("pending")));
    }

    if (answer) {
      fill(body, unansweredSheet(answer));
    }

    if (answer?.reason === "store-refused" && !$("#matterCode")) {
      body.append(matterForm(retry));
    } else if (!answer || answer.outcome === "try-later") {
      body.append(button(t("再试一次", "Try again"), () => retry()));
    }
  } catch (error) {
    fill(body, errorNotice(error), button(t("再试一次", "Try again"), () => retry()));
  }

  element.classList.remove("pending");
}

function matterForm(retry) {
  const fields = Object.assign(matterFields(), { open: true });
  return queryForm([fields], t("再试一次", "Try again"), async (values) => retry(matterOf(values)))[0];
}
