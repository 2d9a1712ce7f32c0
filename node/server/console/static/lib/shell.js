// The frame of every page: language, large type, and the header with the menu and the node's health.

import { api, deadline } from "./api.js";
import { fill, h, sign } from "./dom.js";
import { ago, clock, duration, saveSetting, setting, t, translate } from "./text.js";

const pages = [
  { name: "check", href: "./", title: t("核验", "Check") },
  { name: "operate", href: "operate.html", title: t("运行", "Operate"), roles: ["operator"], nodeOnly: true },
  { name: "country", href: "country.html", title: t("全国", "Country"), roles: ["operator"], nodeOnly: true },
  {
    name: "issue",
    href: "issue.html",
    title: t("证照状态", "Credential status"),
    roles: ["authority"],
    nodeOnly: true,
  },
  { name: "services", href: "services.html", title: t("跨省服务", "Services"), roles: ["requester", "authority"] },
];

const health = h("span.node");
const account = h("a.account", { href: "signin.html" });
let menu = h("span");
let current = {};

/**
 * What the header last learned. state is the latest response of GET /v1/node, and lostAt is the
 * Date since which the node has been unreachable; both may be null. The document receives a "node"
 * event after each attempt.
 */
export const node = { state: null, ready: false, lostAt: null };

/** Reports whether a mirror serves the page. It signs no receipts and no offline packs. */
export const onMirror = () => Boolean(node.state?.mirror);

/** Reports whether anybody can sign in here. A mirror needs a home node for that. */
export const canSignIn = () => !onMirror() || Boolean(node.state.mirror.home);

/** Returns the name of a province, or its code if the node has not named it. */
export function provinceName(code) {
  const province = node.state?.provinces.find((p) => p.province === code);
  return (province && t(province.nameZh, province.nameEn)) || code;
}

/**
 * Translates the page and adds the header. page is the current menu item; a page outside the menu
 * gives a title instead. With watch: false the header makes no requests. The promise resolves after
 * the first attempt to reach the node.
 */
export async function startShell({ page, title, watch = true }) {
  current = { page, title: title ?? pages.find((p) => p.name === page).title };
  translate();
  const skip = h("a.skip", { href: "#main", onclick: skipToContent }, t("跳到主要内容", "Skip to content"));
  const side = h("div.side", health, sizeButton(), languageButton(), account);
  document.body.prepend(skip, h("header.bar", h("a.name", { href: "./" }, t("互通", "Hutong")), menu, side));
  showUser(null);
  if (!watch) {
    return;
  }

  const session = api("../v1/session", { timeout: 5000 }).then(({ user }) => user && showUser(user), () => {});
  await Promise.all([watchNode(), session]);
}

/**
 * Shows the name of a user ({ displayName, role }) and the menu of that role. null means that
 * nobody is signed in.
 */
export function showUser(user) {
  const link = (p) =>
    h(p.nodeOnly ? "a.node-only" : "a", { href: p.href, "aria-current": p.name === current.page && "page" }, p.title);
  const next = user
    ? h(
        "nav",
        { "aria-label": t("主导航", "Main menu") },
        pages.filter((p) => !p.roles || p.roles.includes(user.role)).map(link)
      )
    : h("span.place", current.title);
  menu.replaceWith(next);
  menu = next;
  fill(account, user?.displayName ?? t("登录", "Sign in"));
}

// Leaves the fragment alone, since pages may keep their state in it.
function skipToContent(event) {
  event.preventDefault();
  const main = document.querySelector("main:not([hidden])");
  main.tabIndex = -1;
  main.focus();
}

function sizeButton() {
  const { classList } = document.documentElement;
  const show = (large) =>
    fill(button, classList.toggle("large", large) ? t("标准版", "Normal text") : t("大字版", "Large text"));
  const onclick = () => {
    show(!classList.contains("large"));
    saveSetting("large", classList.contains("large") ? "on" : "");
  };

  const button = h("button", { type: "button", onclick });
  return show(setting("large") === "on");
}

function languageButton() {
  const onclick = () => {
    saveSetting("language", t("en", "zh"));
    location.reload();
  };

  return h("button", { type: "button", lang: t("en", "zh-CN"), onclick }, t("English", "中文"));
}

let timer;

/** Asks for the node's health now, then every 10 s, or every 5 s after a failure. */
export async function watchNode() {
  const timeout = 5000;
  try {
    const readiness = fetch("../readyz", { signal: deadline(timeout) }).then((response) => response.status);
    const [state, status] = await Promise.all([api("../v1/node", { timeout }), readiness]);
    Object.assign(node, { state, ready: status !== 503, lostAt: null });
  } catch (error) {
    if (error.status !== 429) {
      Object.assign(node, { ready: false, lostAt: node.lostAt ?? new Date() });
    }
  }

  clearTimeout(timer);
  timer = setTimeout(watchNode, node.ready ? 10_000 : 5000);
  if (node.state || node.lostAt) {
    const [kind, name, detail] = describeNode();
    health.className = `node ${kind}`;
    fill(health, sign(kind), h("span.what", h("b", name), " ", h("span.muted", detail)));
    account.hidden = !canSignIn();
    document.documentElement.classList.toggle("mirror", onMirror());
  }

  document.dispatchEvent(new Event("node"));
}

function describeNode() {
  if (node.lostAt) {
    return ["no", t("节点连不上", "Node unreachable"), t(`${clock(node.lostAt)} 起`, `since ${clock(node.lostAt)}`)];
  }

  if (onMirror()) {
    return describeMirror(node.state);
  }

  const name = provinceName(node.state.province) + t("节点", " node");
  if (!node.ready) {
    return ["open", t("节点未就绪", "Node not ready"), name];
  }

  const ages = node.state.provinces.filter((p) => p.freshness === "fresh").map((p) => p.ageSeconds);
  if (ages.length === 0) {
    return ["open", t("数据滞后", "Data is stale"), name];
  }

  const age = Math.max(...ages);
  return ["ok", name, t(`数据 ${ago(age)}更新`, `data ${duration(age)} old`)];
}

// A mirror that is cut off stays ready, so its age is always shown.
function describeMirror({ province, provinces, mirror, clock: doubt }) {
  const name = province ? provinceName(province) + t("镜像节点", " mirror") : t("镜像节点", "Mirror");
  if (doubt) {
    return ["open", t("时钟不可信", "Unreliable clock"), name];
  }

  if (!node.ready) {
    return [
      "open",
      t("镜像节点未就绪", "Mirror not ready"),
      mirror.catchingUp && t("正在获取数据", "fetching data"),
    ];
  }

  const ages = provinces.filter((p) => p.freshness === "fresh").map((p) => p.ageSeconds);
  const age = Math.max(mirror.ageSeconds, ...ages);
  const detail = t(`数据 ${ago(age)}更新`, `data ${duration(age)} old`);
  if (ages.length === 0) {
    return ["open", name + t("：数据滞后", ": data is stale"), detail];
  }

  return mirror.lastError ? ["open", name + t("：与上游断开", ": disconnected"), detail] : ["ok", name, detail];
}
