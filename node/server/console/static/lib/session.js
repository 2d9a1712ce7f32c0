// The session of a page. The browser keeps it in a cookie that scripts cannot read.

import { api, timeoutSignal } from "./api.js";
import { $, button, h, notice } from "./dom.js";
import { showUser } from "./shell.js";
import { signInForm } from "./signin.js";
import { t } from "./text.js";

const sessionHeader = "Hutong-Session";
const renewIntervalMs = 30_000;

const wrongRoleMessages = {
  operator: t(
    "本页只供平台运维人员使用，请用运维人员的令牌或账号登录。",
    "This page is for platform operators. Sign in as an operator."
  ),
  authority: t(
    "本页只供签发机关使用，请用签发机关的令牌或账号登录。",
    "This page is for issuing authorities. Sign in with an officer's token or account."
  ),
  requester: t(
    "本页只供办事单位和签发机关使用，请用其令牌或账号登录。",
    "This page is for offices and issuing authorities. Sign in with your organisation's token or account."
  ),
};

let session = null; // the latest /v1/session response for this page's user
let pendingUnlock = null; // a promise while the page is locked
let unlockCount = 0; // how often the user has unlocked the page
let renewedAt = 0;
let expiryTimer;

/**
 * Returns the user ({ name, displayName, role, authority }) once somebody with one of the roles is
 * signed in. Until then, the sign-in form replaces the page's content. Without a role, any user is
 * accepted. A page calls it once, after startShell.
 */
export async function requireSession(role, ...otherRoles) {
  let newSession = await loadSessionWithRetry();
  const validateUser = (user) => role && ![role, ...otherRoles].includes(user.role) && wrongRoleMessages[role];
  if (!newSession.user || validateUser(newSession.user)) {
    newSession = await showOverlay((onDone) => [
      h("h1", t("登录", "Sign in")),
      h(
        "p.lead",
        t(
          "核验无需登录。变更证照状态和管理节点需要登录。",
          "You can check credentials without signing in. Sign in to change a status or to manage nodes."
        )
      ),
      signInForm(newSession, { role, validateUser, onDone }),
      h(
        "p",
        h("a.button.quiet.node-only", { href: "country.html" }, t("全国概况", "National overview")),
        h("a.button.quiet", { href: "api.html" }, t("接口文档", "API reference"))
      ),
    ]);
  }

  setSession(newSession);
  for (const type of ["keydown", "pointerdown", "wheel"]) {
    addEventListener(type, keepAlive, { capture: true, passive: true });
  }

  document.addEventListener("visibilitychange", () => document.hidden || checkExpiry());
  return newSession.user;
}

/**
 * Like fetch, with the session. If the session has ended, it asks the same person to sign in again
 * and repeats the request. That is safe because status 401 means that the node did nothing. The
 * body must not be a stream.
 */
export async function fetchWithSession(path, init = {}) {
  let { signal } = init;
  for (;;) {
    if (pendingUnlock) {
      await pendingUnlock;
      if (signal?.aborted) {
        signal = timeoutSignal(30_000); // The original timeout expired while the user was signing in.
      }
    }

    const previousUnlockCount = unlockCount;
    const headers = new Headers(init.headers);
    headers.set(sessionHeader, session.user.id);
    const response = await fetch(path, { ...init, headers, signal });
    if (response.status !== 401) {
      return response;
    }

    if (previousUnlockCount === unlockCount) {
      lockPage();
    }
  }
}

/**
 * Renews the session. Keyboard and pointer events call it automatically, but requests do not, so an
 * idle page still locks even if it polls.
 */
export async function keepAlive() {
  if (pendingUnlock || Math.abs(Date.now() - renewedAt) < renewIntervalMs) {
    return;
  }

  renewedAt = Date.now();
  // After a failure, the next request or the timer locks the page.
  await post("../v1/session/renew").then(setSession, () => {});
}

/** Ends the session. It throws an APIError if the node cannot be reached. */
export async function signOut() {
  try {
    await post("../v1/session/end");
  } catch (error) {
    if (error.status !== 401) {
      throw error;
    }
  }
}

const post = (path) => api(path, { method: "POST", headers: { [sessionHeader]: session.user.id }, timeout: 10_000 });
const fetchSession = () => api("../v1/session", { timeout: 10_000 }).catch(() => null);

async function loadSessionWithRetry() {
  for (;;) {
    const newSession = await fetchSession();
    if (newSession) {
      return newSession;
    }

    await showOverlay((retry) => [
      notice("no", t("无法连接节点。", "The node is unreachable.")),
      button(t("重试", "Try again"), retry),
    ]);
  }
}

function setSession(newSession) {
  session = { ...newSession, expiresAt: Date.now() + newSession.user.secondsLeft * 1000 };
  showUser(session.user);
  clearTimeout(expiryTimer);
  expiryTimer = setTimeout(checkExpiry, (session.user.secondsLeft + 1) * 1000);
}

// Asks the node, because another tab may have renewed or ended the session.
async function checkExpiry() {
  const previousUnlockCount = unlockCount;
  const newSession = await fetchSession();
  if (pendingUnlock || previousUnlockCount !== unlockCount) {
    return;
  }

  if (newSession?.user?.id === session.user.id) {
    setSession(newSession);
  } else if (newSession || Date.now() >= session.expiresAt) {
    lockPage();
  }
}

// Only the same person can unlock the page, so that nobody sends what somebody else prepared.
function lockPage() {
  if (pendingUnlock) {
    return;
  }

  const { id, role, displayName } = session.user;
  const validateUser = (user) =>
    user.id !== id && t(`只有 ${displayName} 可以继续本页的操作。`, `Only ${displayName} can continue on this page.`);
  showUser(null);
  pendingUnlock = showOverlay((onDone) => [
    h("h1", t("登录已失效", "Your session has ended")),
    h(
      "p.lead",
      t(
        `登录已超时，或已在其他标签页退出、切换用户。已填写的内容均已保留。请 ${displayName} 重新登录后继续。`,
        `It has timed out, or somebody has signed out or switched user in another tab. Your input has been kept. Sign in again as ${displayName} to continue.`
      )
    ),
    signInForm(session, { role, validateUser, onDone }),
    h("p", button(t("放弃已填内容，切换用户", "Discard input and switch user"), () => location.reload())),
  ]).then((newSession) => {
    pendingUnlock = null;
    unlockCount++;
    setSession(newSession);
  });
}

// Hides the page's content and shows render(done) until done is called. It returns the argument of
// done.
async function showOverlay(render) {
  const [content, focusedElement, scrollPosition] = [$("main"), document.activeElement, scrollY];
  const overlay = h("main.signin");
  // The hidden page must not mistake a token for a scan or an upload.
  for (const type of ["keydown", "paste", "drop"]) {
    overlay.addEventListener(type, (event) => event.stopPropagation());
  }

  const result = await new Promise((done) => {
    overlay.append(h("div.page.narrow", render(done)));
    content.hidden = $(".bar .account").hidden = true; // Following that link would lose what was typed.
    content.after(overlay);
    $("input, button", overlay)?.focus();
  });

  overlay.remove();
  content.hidden = $(".bar .account").hidden = false;
  focusedElement?.focus();
  scrollTo(0, scrollPosition);
  return result;
}
