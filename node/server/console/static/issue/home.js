// The Home screen: whether anything blocks the authority's licences, what its officers have to do, and
// what was done recently.

import { sheet, sleep } from "../lib/components.js";
import { $, button, fill, h } from "../lib/dom.js";
import { formatDate, formatDayAndTime, t } from "../lib/text.js";
import { recentActivity } from "./activity.js";
import { isOpen, proposalList } from "./approval.js";
import { describeObstacle, explainError } from "./labels.js";
import { callAPI, loadProfile, profile } from "./requests.js";
import { linkToList, navigate, screenHeader } from "./screen.js";
import { searchForm } from "./search.js";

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

  // Reading objections is logged and may take many requests, so it is not repeated.
  const objectionsRequest = loadObjectionTask();
  while (!signal.aborted) {
    try {
      const requests = [callAPI("status-proposals"), loadHoldTask(), objectionsRequest, loadProfile()];
      const [proposals, hold, objection] = await Promise.all(requests);
      const tasks = [...sourceTasks(), hold, objection, certificateTask()].filter(Boolean);
      updateIfChanged(headlineArea, headline(tasks.length + proposals.filter(isOpen).length));
      updateIfChanged(taskArea, tasks.length > 0 && taskList(tasks), proposalList(proposals));
    } catch (error) {
      const title = t("无法确定本机关的证照能否通过核验", "Cannot determine whether your licences pass verification");
      updateIfChanged(headlineArea, screenHeader("open", title, explainError(error)));
    }

    await sleep(refreshIntervalMs);
  }
}

// Leaves unchanged content alone, so that it keeps the focus.
function updateIfChanged(element, ...children) {
  const newContent = h("div", children);
  if (newContent.textContent !== element.textContent) {
    fill(element, ...newContent.childNodes);
  }
}

function headline(taskCount) {
  const obstacle = describeObstacle(profile);
  if (profile.obstacle === "anchor") {
    return screenHeader("open", t("本机关有证照不能通过核验", "Some of your licences do not pass verification"), obstacle);
  }

  // Licences that provably predate a key compromise remain valid.
  if (profile.obstacle === "certificate") {
    return screenHeader("open", t("本机关的证照可能无法通过核验", "Your licences may not pass verification"), obstacle);
  }

  if (obstacle) {
    return screenHeader("no", t("本机关的证照目前不能通过核验", "Your licences currently do not pass verification"), obstacle);
  }

  const taskSuffix = taskCount > 0 ? t(`，有 ${taskCount} 项待办事项`, `; open tasks: ${taskCount}`) : "";
  if (profile.lastBatch === 0) {
    return screenHeader(
      "paper",
      t("尚未确认任何文件", "No files have been affirmed yet") + taskSuffix,
      t(
        `${profile.name}。PDF 等没有证照标识的文件，确认之前不能通过核验。请把档案文件夹拖到本页。`,
        `${profile.name}. A PDF or other file without an identifier does not pass verification until you affirm it. To begin, drop your archive folder on this page.`
      )
    );
  }

  // The node knows the authority's standing, but not which files the authority has handed out.
  const title = t("本机关状态正常", "Your authority is in good standing") + taskSuffix;
  const detail = t("。没有证照标识的文件须先确认。", ". A file without an identifier must be affirmed first.");
  return screenHeader("ok", title, profile.name + detail);
}

function taskList(tasks) {
  const row = ({ dueLabel, title, text, link }) =>
    h("li", h("span.by", dueLabel), h("div", h("b", title), h("p", text)), link);
  return sheet(t("待办事项", "To do"), t("按紧急程度排序", "most urgent first"), h("ol.todo", tasks.map(row)));
}

function sourceTasks() {
  const dueLabel = t("立即", "Now");
  if (profile.overdue && !profile.sources) {
    const text = t(
      "请技术人员启动连接器（hutong issuer sync）。没有数据库的，请省平台取消本机关的心跳间隔。",
      "Ask your engineer to start the connector (hutong issuer sync). If you do not have a database, ask your province's operator to remove your heartbeat interval."
    );
    return [{ dueLabel, title: t("尚无数据源上报", "No data source has reported yet"), text }];
  }

  const overdueSources = (profile.sources ?? []).filter((source) => source.overdue);
  return overdueSources.map(({ name, asOf }) => ({
    dueLabel,
    title: asOf
      ? t(
        `数据源 ${name} 自${formatDayAndTime(asOf)} 起未再上报`,
        `Data source ${name} has not reported since ${formatDayAndTime(asOf)}`
      )
      : t(`数据源 ${name} 尚未完成上报`, `Data source ${name} has not finished reporting`),
    text: t(
      "请技术人员检查该数据源的连接器（hutong issuer sync）：可能已停止，或在等待确认。",
      "Ask your engineer to check the source's connector (hutong issuer sync). It may have stopped, or it may be waiting for confirmation."
    ),
  }));
}

async function loadHoldTask() {
  let count;
  try {
    ({ count } = await callAPI("authority/held"));
  } catch (error) {
    if (error.status === 404) {
      return null; // The request reached a node that has not been upgraded yet.
    }

    const title = t("无法查询是否有变更等待确认", "Cannot determine whether changes are waiting for confirmation");
    return { dueLabel: t("今日", "Today"), title, text: explainError(error) };
  }

  if (count === 0) {
    return null;
  }

  return {
    dueLabel: t("立即", "Now"),
    title: t(`${count} 份证照或文件的变更等待确认`, `Licences and files waiting for confirmation: ${count}`),
    text: t(
      "本机关数据表中的变更数量异常，这些证照暂时无法判定。请技术人员查看连接器的报告，然后修正数据表或确认变更（hutong issuer confirm）。",
      "Unusually many rows of your table have changed, so these are indeterminate. Ask your engineer to read the connector's report, and then to repair the table or confirm the change (hutong issuer confirm)."
    ),
  };
}

function certificateTask() {
  if (!profile.certificateEnds) {
    return null;
  }

  const expiryDate = formatDate(profile.certificateEnds);
  const hasExpired = new Date(profile.certificateEnds) < Date.now();
  return {
    dueLabel: hasExpired ? t("立即", "Now") : t("到期前", "Soon"),
    title: hasExpired
      ? t(`签发证书已于${expiryDate}到期`, `Your certificate expired on ${expiryDate}`)
      : t(`签发证书将于${expiryDate}到期`, `Your certificate expires on ${expiryDate}`),
    text: t(
      "到期后签发的证照不能通过核验。请向 CA 续期，并把新证书交给省平台登记。",
      "Licences sealed after that date do not pass verification. Renew the certificate with your CA, and send the new one to your province's operator."
    ),
  };
}

async function loadObjectionTask() {
  const link = h("a.button", { href: "services.html#objections" }, t("处理异议", "View objections"));
  const openObjections = [];
  try {
    let cursor;
    do {
      const page = await callAPI(cursor ? `objections?before=${cursor}` : "objections");
      openObjections.push(...page.objections.filter((o) => o.next?.length > 0));
      cursor = page.next;
    } while (cursor);
  } catch (error) {
    if (error.status === 404) {
      return null; // The province takes no objections.
    }

    const title = t("异议加载失败", "The objections could not be loaded");
    return { dueLabel: t("今日", "Today"), title, text: explainError(error), link };
  }

  if (openObjections.length === 0) {
    return null;
  }

  const [earliestDeadline] = openObjections.map((o) => o.due).filter(Boolean).sort();
  return {
    dueLabel: openObjections.some((o) => o.overdue) ? t("已逾期", "Overdue") : t("期限内", "Soon"),
    title: t(`${openObjections.length} 件异议待本机关处理`, `Objections awaiting your decision: ${openObjections.length}`),
    text:
      earliestDeadline &&
      t(
        `最早的期限是${formatDayAndTime(earliestDeadline)}。`,
        `The earliest deadline is ${formatDayAndTime(earliestDeadline)}.`
      ),
    link,
  };
}
