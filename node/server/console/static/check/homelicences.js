// Shows the home province's response to one of its own codes, which is the "home" field of a
// verdict.

import { h, statusIcon } from "../lib/dom.js";
import { fieldRow, sortClaims } from "../lib/fields.js";
import { t } from "../lib/text.js";
import { typeNameOf } from "../lib/verdict.js";
import { homeLicenceActions } from "./followups.js";

const statusStyles = {
  active: ["ok", t("有效", "in force")],
  "not-yet-valid": ["no", t("尚未生效", "not yet valid")],
  suspended: ["no", t("已暂扣", "suspended")],
  expired: ["no", t("已过期", "expired")],
  revoked: ["no", t("已吊销或注销", "revoked")],
};

const statusLabel = (status) => statusStyles[status]?.[1] ?? t("状态不明", "status unknown");

// The object URL is revoked once the image has loaded, so nothing keeps the photo after the
// verdict.
function renderPhoto(base64) {
  const src = URL.createObjectURL(new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))]));
  const revoke = () => URL.revokeObjectURL(src);
  return h("img.noprint", { src, alt: t("持证人照片", "The holder's photo"), onload: revoke, onerror: revoke });
}

const photoOmittedText = t(
  "持证人照片过大或无法读取，已略去。请用身份证件核对本人。",
  "The holder's photo is not shown because it is too large or unreadable. Ask for an identity document."
);

function renderLicence(licence, home) {
  const { printed } = home;
  const [kind] = statusStyles[licence.status] ?? ["open"];
  const { holderPhoto, ...fields } = {
    certificateHolderName: licence.holder,
    ...licence.fields,
    certificateIssuingAuthorityName: licence.authorityName ?? licence.authority,
  };
  const claims = Object.entries(fields).map(([name, value]) => ({ name, value })).filter(({ value }) => value);
  const label = printed && kind === "ok" ? t("登记簿中有效", "registered as in force") : statusLabel(licence.status);
  return h(
    "li",
    holderPhoto && renderPhoto(holderPhoto),
    h("h3", statusIcon(printed && kind === "ok" ? "open" : kind), typeNameOf(licence), h("span.muted", label)),
    h("dl", sortClaims(claims).map(fieldRow)),
    licence.photoOmitted && h("p", photoOmittedText),
    licence.status === "active" && h("div.buttons", homeLicenceActions(home, licence))
  );
}

/** Returns the list of the licences that a code shows, or nothing. */
export const renderHomeLicences = (home) =>
  home.licences && h("ul.shown", home.licences.map((licence) => renderLicence(licence, home)));
