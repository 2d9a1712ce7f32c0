// The officer's page. The address may name a proposal or a log position, but never a credential.

import { $, fill, h, notice } from "../lib/dom.js";
import { listenForDrops } from "../lib/files.js";
import { describeLoss } from "../lib/loss.js";
import { requireSession } from "../lib/session.js";
import { node, startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";
import { listenForPaging } from "../lib/viewer.js";
import { approvalScreen, compareScreen } from "./approval.js";
import { changeScreen } from "./change.js";
import { credentialScreen } from "./credential.js";
import { filesScreen, folderScreen, listScreen } from "./files.js";
import { homeScreen } from "./home.js";
import { fileQuery } from "./lookup.js";
import { progressScreen } from "./progress.js";
import { loadProfile } from "./requests.js";
import { currentScreen, followHistory, replaceScreen, screens, workspace } from "./screen.js";
import { openQueries } from "./search.js";
import { uploadScreen } from "./upload.js";

async function start({ signal }, fragment) {
  await loadProfile();
  const [, name = "home", id] = /^#(approval|progress)=([0-9a-f]+)$/.exec(fragment) ?? [];
  if (!signal.aborted) {
    replaceScreen(name, id);
  }
}

function handleDrop(files) {
  // The officer must see the result of a change that is being sent.
  if (!currentScreen.isBusy) {
    const onQueries = currentScreen.onQueries ?? openQueries;
    onQueries(files.map(fileQuery));
  }
}

function toggleViewerOnF2(event) {
  if (event.key === "F2") {
    currentScreen.viewer?.toggle();
  }
}

function warnBeforeLeaving(event) {
  if (currentScreen.isBusy || workspace.list?.unsentDates || currentScreen.list?.unsentDates) {
    event.preventDefault();
    event.returnValue = "unsent"; // Chromium before 119 ignores preventDefault here.
  }
}

function watchForDataLoss() {
  const banner = h("section.page.loss", { "aria-label": t("数据丢失", "Data loss") });
  const updateBanner = () => {
    const loss = node.state?.loss;
    banner.hidden = !loss;
    fill(
      banner,
      loss &&
        notice(
          "no",
          describeLoss(loss),
          t(
            "。请核对这段时间的状态变更、审批和异议，缺少的请重新办理。",
            ". Review the status changes, approvals and objections from that period, and repeat any that are missing."
          )
        )
    );
  };

  $("#main").before(banner);
  document.addEventListener("node", updateBanner);
  updateBanner();
}

Object.assign(screens, {
  start,
  approval: approvalScreen,
  change: changeScreen,
  compare: compareScreen,
  credential: credentialScreen,
  files: filesScreen,
  folder: folderScreen,
  home: homeScreen,
  list: listScreen,
  progress: progressScreen,
  upload: uploadScreen,
});

startShell({ page: "issue" }).then(async () => {
  await requireSession("authority");
  watchForDataLoss();
  listenForDrops(handleDrop);
  listenForPaging(() => currentScreen.viewer);
  addEventListener("keydown", toggleViewerOnF2);
  addEventListener("beforeunload", warnBeforeLeaving);
  addEventListener("popstate", followHistory);
  followHistory();
});
