// The actions that the check page performs on behalf of the office. The page needs no session, so
// it never locks: the sign-in form appears in the follow-up or the result that needs it.

import { api } from "../lib/api.js";
import { $, fill, h } from "../lib/dom.js";
import { showUser } from "../lib/shell.js";
import { signInForm } from "../lib/signin.js";
import { t } from "../lib/text.js";
import { startFollowUp } from "../services/followup.js";
import { sessionHeadersFor } from "./provincecode.js";

const validateUser = (user) =>
  !["requester", "authority"].includes(user?.role) && t("请用办事单位的账号登录。", "Sign in with an office account.");

// Shows the sign-in form in place of an element's content, until an office has signed in. It
// returns the user.
async function promptForSignIn(element, session) {
  const previousContent = [...element.childNodes];
  const { user } = await new Promise((onDone) => {
    fill(
      element,
      h(
        "p",
        t(
          "这一步要以本单位的身份办理。请登录，之后会自动继续。",
          "Sign in with your office's account. The request will then continue automatically."
        )
      ),
      signInForm(session, { role: "requester", validateUser, onDone })
    );
    $("input", element)?.focus();
  });

  showUser(user);
  fill(element, previousContent);
  return user;
}

/**
 * Returns the sign-in form for a scanned code. It throws an APIError. Once an office has signed in,
 * onDone gets the session's headers, or null if the code must not be used any more: a later scan
 * that lands in the token's field may be another person's.
 */
export async function signInForCode(onDone) {
  let mayHaveScanned = false;
  let attempts = 0;
  const oninput = ({ target }) =>
    (mayHaveScanned ||= target.type === "password" && !/^(.{0,2}|h[tl]_[\w+/=-]*)$/.test(target.value.trim()));
  // A scan that was appended to a token looks like a wrong token.
  const onsubmit = () => (mayHaveScanned ||= ++attempts > 1);
  const onSignedIn = ({ user }) => {
    showUser(user);
    onDone(mayHaveScanned ? null : sessionHeadersFor(user));
  };

  const session = await api("../v1/session", { timeout: 5000 });
  return h(
    "div.sign-in",
    { oninput, onsubmit, "aria-live": "off" },
    signInForm(session, { role: "requester", validateUser, onDone: onSignedIn })
  );
}

// Returns a function like callAPI in services/form.js, for a single follow-up.
function createAPICaller(element) {
  let isRenewed = false; // Starting a follow-up counts as user activity, but polling does not.
  return async (path, json, extraHeaders) => {
    const session = await api("../v1/session", { timeout: 5000 });
    const user = validateUser(session.user) ? await promptForSignIn(element, session) : session.user;
    const headers = sessionHeadersFor(user);
    if (!isRenewed) {
      isRenewed = await api("../v1/session/renew", { method: "POST", headers, timeout: 5000 }).catch(() => false);
    }

    // The follow-up has been closed, but a sign-in in another window can still complete its form.
    if (!element.isConnected) {
      return new Promise(() => {});
    }

    return api(`../v1/${path}`, { json, headers: { ...headers, ...extraHeaders }, timeout: 30_000 });
  };
}

/** Like startFollowUp. */
export const startForOffice = (kind, licence) => startFollowUp(kind, licence, createAPICaller);
