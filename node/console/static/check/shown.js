// Shows what a home province has said about its own code: the member "home" of a verdict.

import { h, sign } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { onwardFromHome } from "./onward.js";

const statuses = {
  active: ["ok", t("有效", "in force")], "not-yet-valid": ["no", t("尚未生效", "not yet valid")], suspended: ["no", t("已暂扣", "suspended")],
  expired: ["no", t("已过期", "expired")], revoked: ["no", t("已吊销或注销", "revoked")],
};

const fieldNames = {
  certificateIdentifier: t("证照标识", "Identifier"), certificateNumber: t("证照编号", "Number"), certificateName: t("证照名称", "Title"),
  certificateHolderName: t("持证人", "Holder"), certificateHolderCode: t("持证人号码", "Holder's number"),
  certificateIssuedDate: t("颁发日期", "Issued"), certificateEffectiveDate: t("有效期自", "Valid from"), certificateExpiringDate: t("有效期至", "Expires"),
};

const statusWord = (status) => statuses[status]?.[1] ?? t("状态不明", "status unknown");

function row(licence, home) {
  const { printed } = home;
  const [kind] = statuses[licence.status] ?? ["open"];
  const fields = { certificateHolderName: licence.holder, ...licence.fields };
  const pair = (name, value) => value && h("div", h("dt", name), h("dd", value));
  const word = printed && kind === "ok" ? t("登记簿中有效", "in force in the register") : statusWord(licence.status);
  return h("li",
    h("h3", sign(printed && kind === "ok" ? "open" : kind), licence.typeName ?? licence.type, h("span.muted", word)),
    h("dl", Object.entries(fields).map(([name, value]) => pair(fieldNames[name] ?? name, value)),
      pair(t("签发机关", "Issued by"), licence.authorityName ?? licence.authority)),
    licence.status === "active" && h("div.buttons", onwardFromHome(home, licence)));
}

/** Returns the list of the licences that a code shows, or nothing. */
export const renderShown = (home) => home.licences && h("ul.shown", home.licences.map((licence) => row(licence, home)));
