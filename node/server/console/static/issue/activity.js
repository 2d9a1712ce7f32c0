// The authority's recent changes, on the Home screen.

import { sheet, table } from "../lib/components.js";
import { button, fill, h } from "../lib/dom.js";
import { formatDayAndTime, t } from "../lib/text.js";
import { explainError, formatCount, verbOf } from "./labels.js";
import { callAPI } from "./requests.js";
import { linkButton, navigate } from "./screen.js";

const headings = [
  t("时间", "Time"),
  t("办理事项", "Change"),
  t("记录数", "Records"),
  t("经办人", "Made by"),
  t("复核人", "Approved by"),
];

const targetLabels = {
  affirmation: t("文件", "files"),
  file: t("文件", "files"),
  seal: t("印章", "seals"),
  certificate: t("证书", "certificates"),
};

function describeSubmitter({ submitter, machine, connector }) {
  if (connector) {
    return submitter ? t(`${submitter}（连接器）`, `${submitter} (connector)`) : t("连接器", "Connector");
  }

  return machine ? t(`${submitter}（程序）`, `${submitter} (program)`) : submitter ?? t("未记录", "Not recorded");
}

function activityRow(change) {
  const { recorded, position, kind, status, correction, events, approver, void: isVoid } = change;
  const targetLabel = targetLabels[kind] ?? t("证照", "licences");

  // The log does not tell a reinstatement from a licence's first report or its renewal.
  const reportsValid = kind === "credential" && status === "valid" && !correction;
  const verb = reportsValid ? t("声明有效", "Report as valid") : verbOf({ kind, status, corrects: correction });
  const voidNote = isVoid ? t("，不再被采信", ", no longer trusted") : "";
  const action = t(`${verb}（${targetLabel}）`, `${verb} (${targetLabel})`) + voidNote;
  const cells = [action, formatCount(events), describeSubmitter(change)];
  const summary = [...cells, approver]
    .map((cell, i) => cell && headings[i + 1] + t("：", ": ") + cell)
    .filter(Boolean)
    .join(t("；", "; "));
  return [
    linkButton(formatDayAndTime(recorded), () => navigate("progress", position, { summary })),
    ...cells,
    approver ? [h("span.phone-only.muted", headings[4], " "), approver] : h("span.workstation-only.muted", "–"),
  ];
}

/** Creates the sheet of recent changes, which loads its data in the background. */
export function recentActivity() {
  const body = h("div", h("p.pad.muted", t("正在读取…", "Loading…")));

  async function loadPage(newerChanges, cursor) {
    const render = (changes, ...footer) =>
      fill(body, changes.length > 0 && table(headings, changes.map(activityRow)), footer);
    try {
      const page = await callAPI(cursor ? `authority/activity?before=${cursor}` : "authority/activity");
      const changes = [...newerChanges, ...page.changes];
      render(
        changes,
        page.next && h("p.pad", button(t("更早的记录", "Earlier records"), () => loadPage(changes, page.next))),
        !page.next && changes.length === 0 && h("p.pad.muted", t("暂无办理记录。", "Nothing has been recorded yet."))
      );
    } catch (error) {
      const retryLink = linkButton(t("再试一次", "Try again"), () => loadPage(newerChanges, cursor));
      render(newerChanges, h("p.pad", explainError(error), " ", retryLink));
    }
  }

  loadPage([]);
  const note = t("节点不保存持证人姓名和文件名", "Nodes do not store holder names or file names");
  return h("div.activity", sheet(t("最近办理", "Recent activity"), note, body));
}
