// Lets the clerk request a copy or file an objection from a result. These follow-ups stay on this
// page, below the result, so nothing is stored or put in a URL.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { findHolderName } from "../lib/fields.js";
import { t, workstationPurpose } from "../lib/text.js";
import { credentialTypeOf, isUntypedFile, typeNameOf } from "../lib/verdict.js";
import { fetchOfficeHeaders } from "./provincecode.js";
import { followUpHeaders, postCredential } from "./verify.js";

const followUpList = $("#follow-ups");

/**
 * Removes the follow-ups, except those that are pending or have an unsaved copy. The remaining ones
 * are labelled so that they are not mistaken for the next person's.
 */
export function pruneFollowUps() {
  for (const followUp of [...followUpList.children]) {
    if (!followUp.classList.contains("pending")) {
      followUp.remove();
    } else if (!$(".earlier", followUp)) {
      followUp.prepend(
        h(
          "p.earlier",
          t("这是此前的申请，不属于上面的结果。", "This is an earlier request. It is not related to the result above.")
        )
      );
    }
  }
}

addEventListener("pagehide", () => fill(followUpList));

// loadLicence resolves to a licence as defined in services/followup.js, or to a message that
// explains why there is none.
function followUpButton(kind, loadLicence) {
  let followUp;
  const control = button(kind === "copy" ? t("调取加注件", "Get a copy") : t("提出异议", "File an objection"), async () => {
    if (followUp?.isConnected) {
      return followUp.scrollIntoView();
    }

    for (const other of followUpList.querySelectorAll(":scope > :not(.pending)")) {
      other.remove();
    }

    const placeholder = (followUp = followUpList.appendChild(h("p.muted", t("正在读取…", "Loading…"))));
    const [module, licence] = await Promise.all([import("./office.js").catch(() => null), loadLicence()]);
    if (!placeholder.isConnected) {
      return;
    }

    if (module && licence.identifier) {
      followUp = module.startForOffice(kind, licence);
    } else {
      followUp = notice(
        "open",
        module ? licence : t("节点没有应答，请稍后再试。", "The node did not respond. Try again shortly.")
      );
    }

    placeholder.replaceWith(followUp);
    followUp.scrollIntoView({ block: "nearest" });
    if (!licence.identifier || !module) {
      followUp = null; // The next press tries again.
    }
  });

  return control;
}

const remark = (...text) => h("p.small.muted.no-follow-up", text);

const suggestSearch = (explanation) =>
  remark(
    explanation,
    " ",
    h("a", { href: "services.html#search", target: "_blank" }, t("按姓名和号码查找", "Search by name and number"))
  );

function followUpButtons(isInForce, loadLicence) {
  if (!isSecureContext) {
    return [
      remark(
        t(
          "调取加注件和提出异议需要登录，请使用 https:// 开头的地址。",
          "To request a copy or file an objection, open this page over HTTPS and sign in."
        )
      ),
    ];
  }

  return [isInForce && followUpButton("copy", loadLicence), followUpButton("object", loadLicence)];
}

/** Returns the follow-up buttons for a verdict, or a message that explains why there are none. */
export function followUpActions(verdict, credential) {
  if (!verdict.credential?.hasIdentifier) {
    return (
      verdict.result === "valid" &&
      !verdict.home &&
      !isUntypedFile(verdict) &&
      suggestSearch(
        t(
          "此证照不带证照标识，不能由此调取加注件或提出异议。",
          "This credential has no identifier, so you cannot request a copy or file an objection from here."
        )
      )
    );
  }

  return followUpButtons(verdict.result === "valid", async () => {
    // The identifier is personal data.
    const disclosedVerdict = verdict.credential.disclosed
      ? verdict
      : await postCredential("../v1/verify?disclose=true", credential, {
        session: { ...(await fetchOfficeHeaders()), ...followUpHeaders },
      }).catch(() => null);
    const { identifier, fields = [] } = disclosedVerdict?.credential ?? {};
    if (!identifier) {
      return t("未识别到证照标识，请重新核验后再试。", "The identifier could not be read. Check the credential again.");
    }

    return {
      identifier,
      province: verdict.issuer.province,
      typeName: credentialTypeOf(verdict),
      holder: findHolderName(fields),
      purpose: workstationPurpose(),
    };
  });
}

/**
 * Like followUpActions, for one licence that a province's own code shows. The code's purpose and consent
 * are passed on to the follow-up.
 */
export function homeLicenceActions({ province }, licence) {
  const { identifier, holderCode, holder } = licence;
  if (!identifier?.startsWith("1.2.156.3005.2.")) {
    return suggestSearch(
      t(
        "发码省没有给出证照标识，不能由此调取加注件或提出异议。",
        "The home province did not provide an identifier, so you cannot request a copy or file an objection from here."
      )
    );
  }

  return followUpButtons(true, async () => ({
    identifier,
    province,
    typeName: typeNameOf(licence),
    holder,
    holderCode,
    purpose: workstationPurpose(),
  }));
}
