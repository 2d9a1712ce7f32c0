// The frame of every page: language, large type, and the header with the menu and the node's health.

import { api, timeoutSignal } from "./api.js";
import { fill, h, statusIcon } from "./dom.js";
import { formatAge, formatDuration, formatTime, loadSetting, saveSetting, t, translatePage } from "./text.js";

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

const healthIndicator = h("span.node");
const accountLink = h("a.account", { href: "signin.html" });
let menu = h("span");
let currentPage = {};

/**
 * The last known state of the node. state is the latest response of GET /v1/node, and
 * unreachableSince is the Date since which the node has been unreachable; both may be null. The
 * document receives a "node" event after each attempt.
 */
export const node = { state: null, ready: false, unreachableSince: null };

/** Reports whether a mirror serves the page. A mirror cannot sign receipts. */
export const isMirror = () => Boolean(node.state?.mirror);

/** Reports whether anybody can sign in here. A mirror needs a home node for that. */
export const canSignIn = () => !isMirror() || Boolean(node.state.mirror.home);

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
  currentPage = { page, title: title ?? pages.find((p) => p.name === page).title };
  translatePage();
  const skipLink = h("a.skip", { href: "#main", onclick: skipToContent }, t("跳到主要内容", "Skip to content"));
  const headerControls = h("div.side", healthIndicator, textSizeButton(), languageButton(), accountLink);
  document.body.prepend(
    skipLink,
    h("header.bar", h("a.name", { href: "./" }, t("互通", "Hutong")), menu, headerControls)
  );
  showUser(null);
  if (!watch) {
    return;
  }

  const sessionRequest = api("../v1/session", { timeout: 5000 }).then(({ user }) => user && showUser(user), () => {});
  await Promise.all([watchNode(), sessionRequest]);
}

/**
 * Shows the name of a user ({ displayName, role }) and the menu of that role. null means that
 * nobody is signed in.
 */
export function showUser(user) {
  const link = (p) =>
    h(
      p.nodeOnly ? "a.node-only" : "a",
      { href: p.href, "aria-current": p.name === currentPage.page && "page" },
      p.title
    );
  const newMenu = user
    ? h(
        "nav",
        { "aria-label": t("主导航", "Main menu") },
        pages.filter((p) => !p.roles || p.roles.includes(user.role)).map(link)
      )
    : h("span.place", currentPage.title);
  menu.replaceWith(newMenu);
  menu = newMenu;
  fill(accountLink, user?.displayName ?? t("登录", "Sign in"));
}

// Leaves the fragment alone, since pages may keep their state in it.
function skipToContent(event) {
  event.preventDefault();
  const main = document.querySelector("main:not([hidden])");
  main.tabIndex = -1;
  main.focus();
}

function textSizeButton() {
  const { classList } = document.documentElement;
  const applyTextSize = (isLarge) =>
    fill(button, classList.toggle("large", isLarge) ? t("标准版", "Normal text") : t("大字版", "Large text"));
  const onclick = () => {
    applyTextSize(!classList.contains("large"));
    saveSetting("large", classList.contains("large") ? "on" : "");
  };

  const button = h("button", { type: "button", onclick });
  return applyTextSize(loadSetting("large") === "on");
}

function languageButton() {
  const onclick = () => {
    saveSetting("language", t("en", "zh"));
    location.reload();
  };

  return h("button", { type: "button", lang: t("en", "zh-CN"), onclick }, t("English", "中文"));
}

let pollTimer;

/** Asks for the node's health now, then every 10 s, or every 5 s after a failure. */
export async function watchNode() {
  const timeout = 5000;
  try {
    const readiness = fetch("../readyz", { signal: timeoutSignal(timeout) }).then((response) => response.status);
    const [state, status] = await Promise.all([api("../v1/node", { timeout }), readiness]);
    Object.assign(node, { state, ready: status !== 503, unreachableSince: null });
  } catch (error) {
    if (error.status !== 429) {
      Object.assign(node, { ready: false, unreachableSince: node.unreachableSince ?? new Date() });
    }
  }

  clearTimeout(pollTimer);
  pollTimer = setTimeout(watchNode, node.ready ? 10_000 : 5000);
  if (node.state || node.unreachableSince) {
    const [kind, name, detail] = describeNode();
    healthIndicator.className = `node ${kind}`;
    fill(healthIndicator, statusIcon(kind), h("span.what", h("b", name), " ", h("span.muted", detail)));
    accountLink.hidden = !canSignIn();
    document.documentElement.classList.toggle("mirror", isMirror());
  }

  document.dispatchEvent(new Event("node"));
}

function describeNode() {
  if (node.unreachableSince) {
    return [
      "no",
      t("无法连接节点", "Node unreachable"),
      t(`${formatTime(node.unreachableSince)} 起`, `since ${formatTime(node.unreachableSince)}`),
    ];
  }

  if (isMirror()) {
    return describeMirror(node.state);
  }

  const name = provinceName(node.state.province) + t("节点", " node");
  if (!node.ready) {
    return ["open", t("节点未就绪", "Node not ready"), name];
  }

  const ages = node.state.provinces.filter((p) => p.freshness === "fresh").map((p) => p.ageSeconds);
  if (ages.length === 0) {
    return ["open", t("数据过时", "Data is stale"), name];
  }

  const age = Math.max(...ages);
  return ["ok", name, t(`数据 ${formatAge(age)}更新`, `data ${formatDuration(age)} old`)];
}

// A disconnected mirror still reports that it is ready, so the age of its data is always shown.
function describeMirror({ province, provinces, mirror, clock: clockWarning }) {
  const name = province ? provinceName(province) + t("镜像节点", " mirror") : t("镜像节点", "Mirror");
  if (clockWarning) {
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
  const detail = t(`数据 ${formatAge(age)}更新`, `data ${formatDuration(age)} old`);
  if (ages.length === 0) {
    return ["open", name + t("：数据过时", ": data is stale"), detail];
  }

  return mirror.lastError ? ["open", name + t("：与上游断开", ": disconnected"), detail] : ["ok", name, detail];
}
