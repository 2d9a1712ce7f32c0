// The account page: sign in, see one's role, sign out. OpenID Connect also ends here, with its
// outcome in the fragment.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { requireSession, signOut } from "../lib/session.js";
import { startShell } from "../lib/shell.js";
import { failureMessages, outcomeChannel } from "../lib/signin.js";
import { t } from "../lib/text.js";

const roles = {
  operator: {
    title: t("平台运维：查看运行情况，管理节点和备份", "Operator: monitors the platform and manages nodes and backups"),
    home: "operate.html",
  },
  authority: {
    title: t("签发机关：查询和变更本机关证照的状态", "Authority: looks up and changes the status of its credentials"),
    home: "issue.html",
  },
  requester: {
    title: t(
      "办事单位：调取加注件、核验身份、提出异议",
      "Office: requests copies, checks identities and files objections"
    ),
    home: "./",
  },
  holders: { title: t("持证人平台：只能通过接口办理", "Holder platform: has API access only"), home: "./" },
};

function showAccount(user) {
  const messageArea = h("div");
  const handleSignOut = () =>
    signOut().then(
      () => location.reload(),
      () =>
        fill(
          messageArea,
          notice(
            "no",
            t(
              "节点没有响应，尚未退出登录。请重试，或关闭浏览器。",
              "The node did not respond, so you are still signed in. Try again or close the browser."
            )
          )
        )
    );
  const definition = (term, value) => value && [h("dt", term), h("dd", value)];
  fill(
    $("#main"),
    h(
      "div.page.narrow",
      h("h1", t("已登录", "Signed in")),
      messageArea,
      h(
        "div.sheet.pad",
        h(
          "dl.pairs",
          definition(t("用户", "User"), user.displayName),
          definition(t("权限", "Role"), roles[user.role].title),
          definition(t("机关代码", "Authority"), user.authority)
        )
      ),
      h(
        "div.buttons",
        h("a.button.primary", { href: roles[user.role].home }, t("进入系统", "Start work")),
        button(t("退出登录", "Sign out"), handleSignOut),
        h("a.button.quiet", { href: "api.html" }, t("接口文档", "API reference"))
      )
    )
  );
  $("#main .primary").focus();
}

const outcome = location.hash.slice(1);
if (outcome === "done" || Object.keys(failureMessages).includes(outcome)) {
  history.replaceState(null, "", location.pathname);
  new BroadcastChannel(outcomeChannel).postMessage(outcome);
  close(); // If the browser refuses, the window stays open as the account page.
}

startShell({ title: t("登录", "Sign in") }).then(() => requireSession()).then(showAccount);
