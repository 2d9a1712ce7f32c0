// Shows tasks (api.DueAction) to operators, coordinators and officers. The node decides what is due,
// and how urgent it is.

import { muted, sheet } from "./dashboard.js";
import { h } from "./dom.js";
import { formatDate, formatDayAndTime, formatTime, t } from "./text.js";

/** Returns an api.Sentence in the user's language. */
export const localizedText = (sentence) => t(sentence.zh, sentence.en);

/** The icon for each api.Level. Only an empty list of tasks has a tick. */
export const iconByLevel = { ok: "ok", notice: "paper", warning: "open", urgent: "no", unknown: "unread" };

const labelByLevel = { urgent: t("立即", "Now"), notice: t("例行", "Routine") };

/** Returns the icon for the most urgent of the tasks. */
export function iconForTasks(tasks) {
  if (tasks.some((task) => task.level === "urgent")) {
    return "no";
  }

  if (tasks.some((task) => task.level !== "notice")) {
    return "open";
  }

  return tasks.length > 0 ? "paper" : "ok";
}

/** Returns the task that stands for a list which could not be loaded. */
export const unknownTask = () => ({
  kind: "unknown",
  level: "warning",
  title: { zh: "无法获取待办事项", en: "The tasks are unknown" },
  text: { zh: "节点未能应答，正在重试。", en: "The node could not respond. Retrying…" },
});

/** Returns the nodes for an api.Sentence whose commands are enclosed in backticks. */
export const withCommands = (sentence) =>
  localizedText(sentence).split("`").map((part, i) => (i % 2 ? h("code", part) : part));

function taskRow(task, action) {
  const { who, until, since, nodes } = task;
  const notes = [
    who && t("责任方：", "Responsible: ") + localizedText(who),
    until && t("截止时间：", "deadline ") + `${formatDate(until)} ${formatTime(until)}`,
    !until && since && t(`${formatDayAndTime(since)} 起`, `since ${formatDayAndTime(since)}`),
    nodes && t(`节点：${nodes.join("、")}`, `on ${nodes.join(", ")}`),
  ];
  return h(
    "li.task",
    { "data-kind": task.kind, "data-level": task.level },
    h("span.by", labelByLevel[task.level] ?? t("尽快", "Soon")),
    h(
      "div",
      h("b", withCommands(task.title)),
      task.consequence && h("p", localizedText(task.consequence)),
      task.text && h("p", withCommands(task.text)),
      h("p", notes.filter(Boolean).join(" · ")),
      task.command?.split("\n").map((command) => h("p.code", command))
    ),
    action
  );
}

/** Lists the tasks, if there are any. actionFor(task) may return a link or a button for a task. */
export const taskSheet = (tasks, actionFor = () => null) =>
  tasks.length > 0 &&
  sheet(
    t("待办事项", "To do"),
    tasks.length > 1 && muted(t("按紧急程度排序", "most urgent first")),
    h("ol.todo", tasks.map((task) => taskRow(task, actionFor(task))))
  );

/** Creates a link from a task to the screen with its details. */
export const detailsLink = (href) => h("a.button", { href }, t("查看详情", "See details"));
