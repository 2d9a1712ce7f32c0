// Handles codes in a province's own format: lets the clerk choose among the candidate provinces,
// and sends the code to its home province in a single request.

import { api } from "../lib/api.js";
import { button, h } from "../lib/dom.js";
import { loadSetting, t, workstationPurpose } from "../lib/text.js";
import { localVerdict } from "./verify.js";

/**
 * Returns the verdict on a code that cannot be sent because no office is signed in. The caller
 * shows the sign-in form with it.
 */
export const signInRequiredVerdict = () =>
  localVerdict(
    "indeterminate",
    "sign-in",
    {
      zh: "这种码要以本单位的身份向发码省核验，现在没有登录或登录已过期",
      en: "This code must be checked with its home province on behalf of your office, but you are not signed in with an office account.",
    },
    {
      zh: "请用办事单位的账号登录，之后自动核验，不用再扫。请勿打开、拍照或转发此码。",
      en:
        "Sign in with your office's account, and the code will be checked without being scanned again. Do not open, photograph or forward the code.",
    }
  );

/** Returns the verdict on a code at a mirror that has no home node to send it through. */
export const nodeRequiredVerdict = () =>
  localVerdict(
    "indeterminate",
    "needs-node",
    {
      zh: "这种码要向发码省核验，本镜像节点不能办理",
      en: "This code must be checked with its home province, which this mirror cannot contact.",
    },
    {
      zh: "请使用本省节点的核验页。请勿打开、拍照或转发此码。",
      en: "Use the Check page on one of your province's nodes. Do not open, photograph or forward the code.",
    }
  );

/** Returns the headers of a request in a user's session. */
export const sessionHeadersFor = (user) => ({ "Hutong-Session": user.id });

const noResponseVerdict = () =>
  localVerdict(
    "indeterminate",
    "unanswered",
    { zh: "没有收到发码省的答复", en: "The province that issued the code did not respond." },
    {
      zh: "请持证人刷新后再扫一次，刚才的码可能已被用掉。",
      en: "Ask the holder for a new code, because this one may already have been used.",
    }
  );

/** Returns the clerk's session headers, or null unless an office is signed in. */
export async function fetchOfficeHeaders() {
  const { user } = await api("../v1/session", { timeout: 5000 }).catch(() => ({}));
  return ["requester", "authority"].includes(user?.role) ? sessionHeadersFor(user) : null;
}

/**
 * Sends a code to one of its candidates and returns { verdict, envelope?, … } as POST
 * /v1/verify/receipt does. The home province may consume the code, so the request is never repeated
 * and asks for the receipt at the same time.
 */
export async function verifyWithHomeProvince(credential, { province, pattern }, headers) {
  const body = new FormData();
  body.set("credential", credential);
  for (const [name, value] of Object.entries({
    province,
    pattern,
    purpose: workstationPurpose(),
    clerk: loadSetting("workstation"),
  })) {
    if (value) {
      body.set(name, value);
    }
  }

  // Scanning counts as user activity, so it renews the session.
  api("../v1/session/renew", { method: "POST", headers, timeout: 5000 }).catch(() => {});
  try {
    return await api("../v1/verify/receipt", { method: "POST", headers, body, timeout: 30_000 });
  } catch ({ status, message }) {
    if (status !== 400) {
      return { verdict: [401, 403].includes(status) ? signInRequiredVerdict() : noResponseVerdict() };
    }

    return {
      verdict: localVerdict(
        "indeterminate",
        "refused",
        { zh: message, en: message },
        { zh: "请检查“设置与帮助”中的内容。", en: "Check the values under “Settings and help”." }
      ),
    };
  }
}

/**
 * Returns one button for each candidate. Candidates that cannot be queried are shown as disabled,
 * so that the clerk does not pick the wrong one instead.
 */
export function renderCandidateButtons(candidates, onChoice) {
  const label = (c) => `${t(c.provinceZh, c.provinceEn)} · ${c.app ?? c.name ?? "?"}`;
  return h(
    "div.buttons.choices",
    candidates.map((c) => Object.assign(button(label(c), () => onChoice(c)), { disabled: !c.served }))
  );
}
