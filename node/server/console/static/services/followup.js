// A follow-up gets a copy of a known licence, or objects to it, with nothing typed. The check page
// and the search start follow-ups.

import { $, button, fill, h } from "../lib/dom.js";
import { clock, t } from "../lib/text.js";
import { awaitConsent, received } from "./copy.js";
import { answerSheet, failure, matterFields, matterOf, queryForm, unanswered } from "./form.js";
import { filingForm } from "./objections.js";

const lifetime = 15 * 60_000; // as that of an idle session

// Keeps the first character, as a home does. A follow-up may stay on the screen while the next
// person is served.
const masked = (name) =>
  name.includes("*") ? name : [...name].map((c, i, all) => (i === 0 && all.length > 1 ? c : "*")).join("");

/**
 * Starts a follow-up of the kind "copy" or "object" and returns its element, which the caller
 * attaches at once. Removing it ends the follow-up. It has the class "pending" while that would
 * lose something.
 * licence is { identifier, province, typeName, holder, purpose, holderCode?, matter?, case? }.
 * askIn(body) returns a function like ask.
 */
export function startFollowUp(kind, licence, askIn) {
  const body = h("div.pad", { "aria-live": "polite" });
  const about = [licence.typeName, masked(licence.holder ?? ""), clock(Date.now())].filter(Boolean).join(" · ");
  const title = kind === "copy" ? t("调取加注件", "Get a copy") : t("提出异议", "File an objection");
  const element = h(
    "section.sheet.follow-up",
    h(
      "div.head",
      h("div", h("h2", { tabindex: -1 }, title), h("p", about)),
      button(t("关闭", "Close"), () => element.remove())
    ),
    body
  );
  setTimeout(() => element.remove(), lifetime);
  if (kind === "copy") {
    getCopy(element, body, { ...licence }, askIn(body));
  } else {
    fill(body, filingForm(licence.identifier, askIn(body), (o) => fill(body, filed(o))));
  }

  return element;
}

const filed = (o) =>
  answerSheet(
    "ok",
    t("异议已提交", "Objection filed"),
    t(o.zh, o.en),
    h("a.button", { href: `services.html#objections=${o.id}`, target: "_blank" }, t("查看进展", "View progress"))
  );

// Tries the holder's code or else the office's right, and asks the holder if the home wants
// consent. A code stays in licence until it is spent.
async function getCopy(element, body, licence, ask) {
  const { identifier, province, purpose, matter } = licence;
  const query = { identifier, province, purpose, matter, case: licence.case };
  const request = () => ask("queries", { ...query, operation: "copy", format: "pdf", holderCode: licence.holderCode });
  const again = (more) => getCopy(element, body, { ...licence, ...more }, ask);
  element.classList.add("pending");
  fill(body, h("p.muted", t("正在向签发省申请…", "Contacting the home province…")));
  try {
    let a = await request();
    if (a.reason?.startsWith("code-") && body.isConnected) {
      licence.holderCode = await awaitConsent(query, body, ask);
      a = licence.holderCode && (await request());
    }

    if (a?.outcome === "answered") {
      return fill(body, received(a, query, () => element.classList.remove("pending")));
    }

    if (a) {
      fill(body, unanswered(a));
    }

    if (a?.reason === "store-refused" && !$("#matterCode")) {
      body.append(matterForm(again));
    } else if (!a || a.outcome === "try-later") {
      body.append(button(t("再试一次", "Try again"), () => again()));
    }
  } catch (error) {
    fill(body, failure(error), button(t("再试一次", "Try again"), () => again()));
  }

  element.classList.remove("pending");
}

function matterForm(again) {
  const fields = Object.assign(matterFields(), { open: true });
  return queryForm([fields], t("再试一次", "Try again"), async (values) => again(matterOf(values)))[0];
}
