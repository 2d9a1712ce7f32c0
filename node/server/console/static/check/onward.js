// Leads from a result to a copy or an objection. These follow-ups stay on this page, below the
// result, so nothing is stored or put in an address.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { holderIn } from "../lib/fields.js";
import { workstationPurpose, t } from "../lib/text.js";
import { isFile, typeNameOf, typeOf } from "../lib/verdict.js";
import { officeHeaders } from "./code.js";
import { post } from "./verify.js";

const tray = $("#follow-ups");

/**
 * Removes the follow-ups, except those that wait or have an unsaved copy. It marks these, so that
 * they do not pass for the next person's.
 */
export function tidyFollowUps() {
  for (const followUp of [...tray.children]) {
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

addEventListener("pagehide", () => fill(tray));

// find resolves to a licence of services/followup.js, or to a sentence that says why there is none.
function followUpButton(kind, find) {
  let followUp;
  const control = button(kind === "copy" ? t("调取加注件", "Get a copy") : t("提出异议", "File an objection"), async () => {
    if (followUp?.isConnected) {
      return followUp.scrollIntoView();
    }

    for (const other of tray.querySelectorAll(":scope > :not(.pending)")) {
      other.remove();
    }

    const place = (followUp = tray.appendChild(h("p.muted", t("正在读取…", "Loading…"))));
    const [module, licence] = await Promise.all([import("./office.js").catch(() => null), find()]);
    if (!place.isConnected) {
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

    place.replaceWith(followUp);
    followUp.scrollIntoView({ block: "nearest" });
    if (!licence.identifier || !module) {
      followUp = null; // The next press tries again.
    }
  });

  return control;
}

const remark = (...text) => h("p.small.muted.no-follow-up", text);

const searchInstead = (why) =>
  remark(
    why,
    " ",
    h("a", { href: "services.html#search", target: "_blank" }, t("按姓名和号码查找", "Search by name and number"))
  );

function followUpButtons(inForce, find) {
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

  return [inForce && followUpButton("copy", find), followUpButton("object", find)];
}

/**
 * Returns the buttons that lead on from the verdict on a credential, or a sentence that says why
 * there are none.
 */
export function onwardFrom(v, credential) {
  if (!v.credential?.hasIdentifier) {
    return (
      v.result === "valid" &&
      !v.home &&
      !isFile(v) &&
      searchInstead(
        t(
          "此证照不带证照标识，不能由此调取加注件或提出异议。",
          "This credential has no identifier, so you cannot request a copy or file an objection from here."
        )
      )
    );
  }

  return followUpButtons(v.result === "valid", async () => {
    // The identifier is personal data.
    const shown = v.credential.disclosed
      ? v
      : await post("../v1/verify?disclose=true", credential, { session: await officeHeaders() }).catch(() => null);
    const { identifier, fields = [] } = shown?.credential ?? {};
    if (!identifier) {
      return t("没有读到证照标识，请重新核验后再试。", "The identifier could not be read. Check the credential again.");
    }

    return {
      identifier,
      province: v.issuer.province,
      typeName: typeOf(v),
      holder: holderIn(fields),
      purpose: workstationPurpose(),
    };
  });
}

/**
 * Like onwardFrom, for one licence that a province's own code shows. The code's purpose and consent
 * go with it.
 */
export function onwardFromHome({ province }, licence) {
  const { identifier, holderCode, holder } = licence;
  if (!identifier?.startsWith("1.2.156.3005.2.")) {
    return searchInstead(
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
