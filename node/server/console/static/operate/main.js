// The operator's page. The fragment selects a screen, which is { element, update(data) }.

import { $, fill, h, notice } from "../lib/dom.js";
import { requireSession } from "../lib/session.js";
import { startShell } from "../lib/shell.js";
import { clock, t } from "../lib/text.js";
import { crlScreen } from "./crls.js";
import { load } from "./data.js";
import { membersScreen } from "./members.js";
import { overviewScreen } from "./overview.js";
import { provinceScreen } from "./province.js";

const main = $("#main");
const warning = h("div.page");
let screen, data, timer;
let latest = 0;

/** Loads the data now, and again every 10 s, or every second during a backup. */
export async function refresh() {
  const turn = ++latest;
  clearTimeout(timer);
  const loaded = await load().catch(() => null);
  if (turn !== latest) {
    return;
  }

  timer = setTimeout(refresh, loaded?.reports.some((r) => r.backup.sendingBytes) ? 1000 : 10_000);
  if (loaded) {
    data = loaded;
    warning.remove();
    screen.update(data);
  } else {
    main.prepend(
      fill(
        warning,
        notice(
          "no",
          t("读不到节点的现状，正在重试。", "Cannot load the node's state. Retrying… "),
          data && t(`最后一次读到是 ${clock(data.now)}。`, `Last updated at ${clock(data.now)}.`)
        )
      )
    );
    data = null;
  }

  showScreen();
}

// An old "all is well" must not stay on the screen.
function showScreen() {
  if (!data) {
    screen.element.remove();
  } else if (!screen.element.isConnected) {
    fill(main, screen.element);
  }
}

function route() {
  const code = /^#province=(\w+)$/.exec(location.hash)?.[1];
  if (code) {
    screen = provinceScreen(code);
  } else if (location.hash === "#crls") {
    screen = crlScreen(refresh);
  } else {
    screen = location.hash === "#members" ? membersScreen(refresh) : overviewScreen();
  }

  if (data) {
    screen.update(data);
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
