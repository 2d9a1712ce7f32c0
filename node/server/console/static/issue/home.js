// The Home screen: whether anything blocks the authority's licences, what its officers have to do, and
// what was done recently.

import { sleep } from "../lib/components.js";
import { $, button, fill, h } from "../lib/dom.js";
import { ownGapSheet } from "../lib/gaps.js";
import { refusalSheet } from "../lib/refusals.js";
import { iconForTasks, taskSheet } from "../lib/tasks.js";
import { t } from "../lib/text.js";
import { fetchTypeNames } from "../lib/types.js";
import { recentActivity } from "./activity.js";
import { isOpen, proposalList } from "./approval.js";
import { explainError } from "./labels.js";
import { callAPI, loadProfile, profile } from "./requests.js";
import { linkToList, navigate, screenHeader } from "./screen.js";
import { searchForm } from "./search.js";
import { gapKinds, loadTasks, worstImpact } from "./standing.js";

const refreshIntervalMs = 10_000;

/** Shows the Home screen and refreshes it periodically. */
export async function homeScreen({ page, show, signal }) {
  const headlineArea = h("div", { "aria-live": "polite" });
  const taskArea = h("div.sheets");
  const uploadButton = button(t("批量上传状态表（CSV）", "Upload a table of statuses (CSV)"), () => navigate("upload"));
  const listLink = linkToList();
  show(
    listLink && h("p.crumb", listLink),
    headlineArea,
    searchForm(signal),
    taskArea,
    h("p.lead", uploadButton),
    recentActivity()
  );
  $("#q", page).focus();

  const refusalsRequest = callAPI("refusals").catch(() => null); // the tasks say if the counts are unknown
  while (!signal.aborted) {
    try {
      const requests = [callAPI("status-proposals"), loadTasks(), refusalsRequest, loadProfile()];
      const [proposals, tasks, refusals] = await Promise.all(requests);
      const gapSheet = tasks.some(({ kind }) => gapKinds.includes(kind)) && (await loadGapSheet());
      updateIfChanged(headlineArea, headline(tasks, proposals.filter(isOpen).length));
      updateIfChanged(
        taskArea,
        taskSheet(tasks, taskLink),
        proposalList(proposals),
        gapSheet,
        (refusals?.off || refusals?.counts.length > 0) && refusalSheet(refusals)
      );
    } catch (error) {
      const title = t("无法确定本机关的证照能否通过核验", "Cannot determine whether your licences pass verification");
      updateIfChanged(headlineArea, screenHeader("open", title, explainError(error)));
    }

    await sleep(refreshIntervalMs);
  }
}

// Returns null after a failure, because the tasks have the totals too.
const loadGapSheet = () =>
  Promise.all([callAPI("gaps"), fetchTypeNames()]).then(
    ([gaps, typeNames]) => ownGapSheet(gaps, typeNames),
    () => null
  );

// Leaves unchanged content alone, so that it keeps the focus.
function updateIfChanged(element, ...children) {
  const newContent = h("div", children);
  if (newContent.textContent !== element.textContent) {
    fill(element, ...newContent.childNodes);
  }
}

function headline(tasks, proposalCount) {
  const taskCount = tasks.length + proposalCount;
  const impact = worstImpact(tasks);
  if (impact) {
    return screenHeader(impact.stopsAll ? "no" : "open", impact.title, profile.name + t("：", ": ") + impact.cause);
  }

  const taskSuffix = taskCount > 0 ? t(`，有 ${taskCount} 项待办事项`, `; open tasks: ${taskCount}`) : "";
  if (profile.lastBatch === 0) {
    return screenHeader(
      "paper",
      t("尚未确认任何文件", "No files have been affirmed yet") + taskSuffix,
      t(
        `${profile.name}。证照须经本机关确认或由连接器报送，才能通过核验。请把档案文件夹拖到本页。`,
        `${profile.name}. A licence does not pass verification until you affirm it, or a connector reports it. To begin, drop your archive folder on this page.`
      )
    );
  }

  // The node knows the authority's standing, but not which files the authority has handed out.
  const needsAttention = tasks.some((task) => task.level !== "notice");
  const title = needsAttention
    ? t(`本机关有 ${taskCount} 项待办事项`, `Your authority has open tasks: ${taskCount}`)
    : t("本机关状态正常", "Your authority is in good standing") + taskSuffix;
  const detail = t("。未经连接器报送的证照须先确认。", ". A licence must be affirmed first, unless a connector reports it.");
  return screenHeader(iconForTasks(tasks), title, profile.name + detail);
}

const taskLink = ({ kind }) =>
  kind === "objections" && h("a.button", { href: "services.html#objections" }, t("处理异议", "View objections"));
