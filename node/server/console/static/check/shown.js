// Shows what a home province has said about its own code: the member "home" of a verdict.

import { h, sign } from "../lib/dom.js";
import { fieldRow, ordered } from "../lib/fields.js";
import { t } from "../lib/text.js";
import { typeNameOf } from "../lib/verdict.js";
import { onwardFromHome } from "./onward.js";

const statuses = {
  active: ["ok", t("有效", "in force")],
  "not-yet-valid": ["no", t("尚未生效", "not yet valid")],
  suspended: ["no", t("已暂扣", "suspended")],
  expired: ["no", t("已过期", "expired")],
  revoked: ["no", t("已吊销或注销", "revoked")],
};

const statusWord = (status) => statuses[status]?.[1] ?? t("状态不明", "status unknown");

function row(licence, home) {
  const { printed } = home;
  const [kind] = statuses[licence.status] ?? ["open"];
  const fields = {
    certificateHolderName: licence.holder,
    ...licence.fields,
    certificateIssuingAuthorityName: licence.authorityName ?? licence.authority,
  };
  const claims = Object.entries(fields).map(([name, value]) => ({ name, value })).filter(({ value }) => value);
  const word = printed && kind === "ok" ? t("登记簿中有效", "in force in the register") : statusWord(licence.status);
  return h(
    "li",
    h("h3", sign(printed && kind === "ok" ? "open" : kind), typeNameOf(licence), h("span.muted", word)),
    h("dl", ordered(claims).map(fieldRow)),
    licence.status === "active" && h("div.buttons", onwardFromHome(home, licence))
  );
}

/** Returns the list of the licences that a code shows, or nothing. */
export const renderShown = (home) => home.licences && h("ul.shown", home.licences.map((licence) => row(licence, home)));
