// The sign-in form. It sends the token once, in a header, and keeps no copy.

import { api } from "./api.js";
import { button, fill, h, notice } from "./dom.js";
import { t } from "./text.js";

/**
 * The BroadcastChannel on which the identity provider's window reports its outcome: "done" or a key
 * of failureMessages.
 */
export const outcomeChannel = "signin";

const withOperatorAdvice = (zh, en) =>
  t(
    `${zh}请告知省平台，在此之前可用访问令牌登录。`,
    `${en} Report this to your province's operator, and use an access token in the meantime.`
  );

/** The message for each cause of a failed sign-in. */
export const failureMessages = {
  token: t("令牌有误或已停用。", "The token is incorrect or has been disabled."),
  certificate: t(
    "证书未登记或已过期，或者登录码已失效。",
    "The certificate is not enrolled or has expired, or the sign-in code is no longer valid."
  ),
  "certificate-required": t(
    "请用证书登录，或粘贴 hutong login 生成的登录码。",
    "Sign in with a certificate, or paste the code from hutong login."
  ),
  machine: t(
    "这是供程序使用的凭据（如登记时发放的连接配置），不能登录。每位经办人须有自己的令牌，请向省平台申领（hutong province access add）。",
    "This token or certificate is meant for a program (such as the profile issued at enrolment) and cannot be used to sign in. Each officer needs a personal token. Ask your province's operator to create one with hutong province access add."
  ),
  file: t("该文件须包含且只能包含一个访问令牌。", "The file must contain exactly one access token."),
  node: t("节点没有响应，请稍后再试。", "The node did not respond. Try again shortly."),
  cookie: t(
    "浏览器没有保存登录状态，请允许本站使用 Cookie。",
    "The browser did not save the session. Allow cookies for this site."
  ),
  // The rest are the causes in node/security/access/openid/cause.go.
  refused: t("统一身份认证未完成，请重试。", "Single sign-on did not complete. Try again."),
  "no-role": t(
    "该账号没有本平台的权限，请联系省平台开通。",
    "This account has not been assigned a role. Ask your province's operator for access."
  ),
  unavailable: t(
    "暂时无法连接统一身份认证，请稍后再试，或用访问令牌登录。",
    "Single sign-on is unreachable. Try again later, or use an access token."
  ),
  busy: t("当前登录人数过多，请稍后再试。", "Too many people are signing in. Try again shortly."),
  "other-browser": t(
    "本次登录不是从本页的地址发起的。请允许使用 Cookie，并通过省平台提供的地址重新打开本页。",
    "This sign-in was started from a different address. Allow cookies, and try again from the address that your province's operator gave you."
  ),
  late: t("登录用时超过 10 分钟，请重试。", "Signing in took more than 10 minutes. Try again."),
  denied: t(
    "登录已取消，或统一身份认证不允许该账号进入本平台。",
    "The sign-in was cancelled, or the identity provider denied access to this account."
  ),
  "code-refused": t(
    "统一身份认证拒绝了本次登录，请重试。",
    "The identity provider did not recognise this sign-in attempt. Try again."
  ),
  "other-attempt": t(
    "统一身份认证的答复与本次登录不符，请重试。",
    "The identity provider's response belongs to a different sign-in attempt. Try again."
  ),
  "no-groups": withOperatorAdvice(
    "统一身份认证没有提供该账号所属的组。",
    "The identity provider did not report which groups this account belongs to."
  ),
  untrusted: withOperatorAdvice(
    "节点不信任统一身份认证的证书。",
    "The node does not trust the identity provider's certificate."
  ),
  discovery: withOperatorAdvice("节点无法解析统一身份认证的配置。", "The node cannot read the identity provider's configuration."),
  "client-refused": withOperatorAdvice(
    "统一身份认证不接受本平台的客户端编号或密钥。",
    "The identity provider rejected this platform's client ID or secret."
  ),
  "no-id-token": withOperatorAdvice("统一身份认证未返回身份令牌。", "The identity provider did not send an ID token."),
  algorithm: withOperatorAdvice("统一身份认证使用了不支持的签名算法。", "The identity provider uses an unsupported signature algorithm."),
  "key-set": withOperatorAdvice("节点无法获取统一身份认证的公钥。", "The node cannot read the identity provider's public keys."),
  signature: withOperatorAdvice("身份令牌的签名没有通过验证。", "The ID token's signature is invalid."),
  "other-issuer": withOperatorAdvice("身份令牌来自另一个认证服务。", "The ID token was issued by a different identity provider."),
  "other-client": withOperatorAdvice("身份令牌是为其他系统签发的。", "The ID token was issued for a different application."),
  clock: withOperatorAdvice("节点与统一身份认证的时钟不一致。", "The clocks of the node and the identity provider are out of sync."),
  malformed: withOperatorAdvice("身份令牌的格式有误。", "The ID token is malformed."),
  "no-name": withOperatorAdvice("身份令牌中没有可用的账号名。", "The ID token does not contain a usable account name."),
};

const maxFileSize = 16 << 10;

/**
 * Creates the form, or a notice without any field if the connection is not secure. session is the
 * response of GET /v1/session. validateUser(user) returns an error message if the user is not
 * allowed. onDone receives the new session.
 */
export function signInForm(session, { role, validateUser, onDone }) {
  if (!isSecureContext || !session.secure) {
    return insecureNotice();
  }

  const messageArea = h("div");
  const tokenInput = h("input", {
    type: "password",
    id: "signin-token",
    "aria-describedby": "signin-hint",
    autocomplete: "off",
    required: true,
  });
  const filePicker = h("input", { type: "file", id: "signin-file", hidden: true, onchange: readTokenFile });
  const channel = new BroadcastChannel(outcomeChannel);
  channel.onmessage = ({ data }) => (data === "done" ? confirmSession() : showFailure(failureMessages[data]));

  function showFailure(text) {
    fill(messageArea, notice("no", text));
    tokenInput.focus();
  }

  // Reads the session back, which proves that the browser kept the cookie.
  async function confirmSession() {
    const newSession = await api("../v1/session", { timeout: 10_000 }).catch(() => null);
    if (!newSession?.user) {
      return showFailure(newSession ? failureMessages.cookie : failureMessages.node);
    }

    if (validateUser(newSession.user)) {
      return showFailure(validateUser(newSession.user));
    }

    channel.close();
    onDone(newSession);
  }

  async function submitToken(token) {
    tokenInput.value = "";
    fill(messageArea);
    if (token.startsWith("hl_")) {
      return submitSignInCode(token.slice(3));
    }

    if (!/^[!-~]{1,512}$/.test(token)) {
      return showFailure(failureMessages.token);
    }

    await startSession({ Authorization: `Bearer ${token}` }, failureMessages.token);
  }

  // A sign-in code encodes the three headers of a signed request.
  function submitSignInCode(code) {
    try {
      const [digest, input, signature] = atob(code).split("\n");
      return startSession(
        { "Content-Digest": digest, "Signature-Input": input, Signature: signature },
        failureMessages.certificate
      );
    } catch {
      return showFailure(failureMessages.certificate);
    }
  }

  async function startSession(headers, refusalMessage) {
    const request = api("../v1/session", { method: "POST", headers, timeout: 10_000 });
    await request.then(confirmSession, (error) => {
      if (["certificate-required", "machine"].includes(error.problem.code)) {
        return showFailure(failureMessages[error.problem.code]);
      }

      showFailure([400, 401, 403].includes(error.status) ? refusalMessage : failureMessages.node);
    });
  }

  async function readTokenFile() {
    const [file] = filePicker.files;
    if (!file) {
      return;
    }

    const text = file.size <= maxFileSize ? await file.text().catch(() => "") : "";
    filePicker.value = "";
    const tokens = text.match(/ht_[\w-]+/g);
    return tokens?.length === 1 ? submitToken(tokens[0]) : showFailure(failureMessages.file);
  }

  function onsubmit(event) {
    event.preventDefault();
    submitToken(tokenInput.value.trim());
  }

  // The provider gets a window of its own, so that this page keeps what was typed.
  const openProvider = () => open(`../v1/session/oidc?role=${role ?? ""}`, "_blank", "noopener");
  const hint = t(
    "由省平台发放，本页不保存。关闭浏览器或 15 分钟无操作后自动退出。",
    "Your province's operator issues the token, and this page does not store it. You are signed out when you close the browser or after 15 minutes of inactivity."
  );
  if (session.user && validateUser(session.user)) {
    fill(messageArea, notice("open", validateUser(session.user)));
  }

  return [
    messageArea,
    h(
      "form.sheet.pad",
      { onsubmit },
      h(
        "div.field",
        h("label", { for: tokenInput.id }, t("访问令牌", "Access token")),
        h("p.hint", { id: "signin-hint" }, hint),
        tokenInput
      ),
      h(
        "div.buttons",
        h("button.button.primary", { type: "submit" }, t("登录", "Sign in")),
        button(t("从文件读取", "Load from a file"), () => filePicker.click()),
        session.certificate &&
          button(
            t("用证书登录", "Use my certificate"),
            () => startSession({ "Hutong-Login": "tlcp" }, failureMessages.certificate)
          ),
        session.oidc && button(t("用统一身份认证登录", "Use single sign-on"), openProvider)
      ),
      filePicker
    ),
  ];
}

function insecureNotice() {
  const [title, advice] = isSecureContext
    ? [
        t("节点无法确认连接已加密，不能登录", "You cannot sign in because the node cannot confirm that the connection is encrypted"),
        t(
          "请省平台检查 api.trustedProxies 和 X-Forwarded-Proto。",
          "Ask your province's operator to check api.trustedProxies and X-Forwarded-Proto."
        ),
      ]
    : [
        t("本页未加密，不能登录", "This page is not encrypted, so you cannot sign in"),
        t(
          "令牌可能在传输过程中泄露。请向省平台索取以 https:// 开头的地址。",
          "Your token could be intercepted. Ask your province's operator for the HTTPS address."
        ),
      ];
  return [
    notice("no", h("strong", title), h("p", advice)),
    h("a.button.to-check", { href: "./" }, t("去核验", "Go to the Check page")),
  ];
}
