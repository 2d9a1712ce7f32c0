// The operator's page. The fragment selects a screen, which is { element, update(data) }.

import { $, fill, h, notice } from "../lib/dom.js";
import { requireSession } from "../lib/session.js";
import { startShell } from "../lib/shell.js";
import { formatTime, t } from "../lib/text.js";
import { authorityScreen } from "./authority.js";
import { crlScreen } from "./crls.js";
import { loadDashboardData } from "./data.js";
import { gapScreen } from "./gaps.js";
import { membersScreen } from "./members.js";
import { overviewScreen } from "./overview.js";
import { provinceScreen } from "./province.js";
import { expiringScreen, refusalScreen } from "./tasks.js";

const main = $("#main");
const errorBanner = h("div.page");
let currentScreen, data, refreshTimer;
let latestRequestID = 0;

/** Loads the data now, and again every 10 s, or every second during a backup. */
export async function refresh() {
  const requestID = ++latestRequestID;
  clearTimeout(refreshTimer);
  const newData = await loadDashboardData().catch(() => null);
  if (requestID !== latestRequestID) {
    return;
  }

  refreshTimer = setTimeout(refresh, newData?.reports.some((r) => r.backup.sendingBytes) ? 1000 : 10_000);
  if (newData) {
    data = newData;
    errorBanner.remove();
    currentScreen.update(data);
  } else {
    main.prepend(
      fill(
        errorBanner,
        notice(
          "no",
          t("无法获取节点状态，正在重试。", "Cannot load the node's state. Retrying… "),
          data && t(`上次更新时间：${formatTime(data.now)}。`, `Last updated at ${formatTime(data.now)}.`)
        )
      )
    );
    data = null;
  }

  showScreen();
}

// Hides the screen if there is no data, because an outdated healthy state would be misleading.
function showScreen() {
  if (!data) {
    currentScreen.element.remove();
  } else if (!currentScreen.element.isConnected) {
    fill(main, currentScreen.element);
  }
}

const screens = new Map([
  ["province", provinceScreen],
  ["authority", authorityScreen],
  ["crls", () => crlScreen(refresh)],
  ["members", () => membersScreen(refresh)],
  ["expiring", expiringScreen],
  ["refusals", refusalScreen],
  ["gaps", gapScreen],
]);

function route() {
  const [, name, code] = /^#(\w+)(?:=([\w-]+))?$/.exec(location.hash) ?? [];
  currentScreen = (screens.get(name) ?? overviewScreen)(code);
  if (data) {
    currentScreen.update(data);
  }

  showScreen();
  scrollTo(0, 0);
}

startShell({ page: "operate" }).then(async () => {
  await requireSession("operator");
  addEventListener("hashchange", route);
  route();
  refresh();
});
