// The coordinator's page. The fragment selects a screen, which is { element, panels }; see
// createPanel in lib/dashboard.js. The page is read-only.

import { $, fill, h } from "../lib/dom.js";
import { startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";
import { changesScreen } from "./changes.js";
import { memberScreen } from "./member.js";
import { overviewScreen } from "./overview.js";
import { typesScreen } from "./types.js";

const screens = [
  { name: "", title: t("总览", "Overview"), create: overviewScreen },
  { name: "changes", title: t("清单变更", "Changes"), create: changesScreen },
  { name: "types", title: t("证照类型", "Types"), create: typesScreen },
];

const tabs = screens.map(({ name, title }) => h("a", { href: `#${name}` }, title));
const content = h("div");
let currentScreen, refreshTimer;

/** Loads the screen's panels now, and again every 10 s. */
export async function refresh() {
  await Promise.all(currentScreen.panels.map((panel) => panel.load()));
  clearTimeout(refreshTimer);
  refreshTimer = setTimeout(refresh, 10_000);
}

function route() {
  const query = new URLSearchParams(location.hash.slice(1));
  const selectedScreen = screens.find(({ name }) => query.has(name)) ?? screens[0];
  const isMemberScreen = /^\w+$/.test(query.get("member") ?? "");
  currentScreen = isMemberScreen ? memberScreen(query) : selectedScreen.create(query);
  tabs.forEach((tab, i) => tab.setAttribute("aria-current", !isMemberScreen && screens[i] === selectedScreen));
  fill(content, currentScreen.element);
  scrollTo(0, 0);
  refresh();
}

startShell({ page: "country" }).then(() => {
  fill(
    $("#main"),
    h("div.page", h("nav.tabs", { "aria-label": t("全国概况", "National overview") }, tabs), content)
  );
  addEventListener("hashchange", route);
  route();
});
