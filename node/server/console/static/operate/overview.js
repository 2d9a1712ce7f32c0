// The overview: a headline, the tasks, the provinces, the nodes and the plots.

import { formatCount, headline, linkGrid, redraw, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { formatDate, formatDuration, formatTime, t } from "../lib/text.js";
import { crlSheet } from "./crls.js";
import { memberTable } from "./members.js";
import { mirrorSheet } from "./mirrors.js";
import { plotSheet } from "./plots.js";
import { describeStanding, describeSuspension } from "./standing.js";
import { collectTasks, describeFailedCheck } from "./tasks.js";

const isDueAfterToday = (data, task) =>
  task.until && data.secondsSince(task.until) < 0 && formatDate(task.until) !== formatDate(data.now);

function overviewHeadline(data, tasks) {
  if (data.localSuspension) {
    return headline(
      "no",
      describeSuspension(data.localSuspension).title,
      describeSuspension(data.localSuspension).text
    );
  }

  const fatalCheck = data.failedChecks.find((check) => !["leader", "recovery"].includes(check.name));
  if (fatalCheck) {
    return headline(
      "no",
      t("本节点现在不能核验", "This node cannot check credentials right now"),
      describeFailedCheck(fatalCheck)
    );
  }

  if (data.failedChecks.length > 0) {
    return headline(
      "open",
      t("核验正常，但不能更新证照状态", "Verification is working, but statuses cannot be changed"),
      describeFailedCheck(data.failedChecks[0])
    );
  }

  const admittedProvinces = data.provinces.filter((p) => p.status === "admitted");
  const freshCount = admittedProvinces.filter((p) => p.standing === "fresh").length;
  const upcomingCount = tasks.filter((task) => isDueAfterToday(data, task)).length;
  const dueTodayCount = tasks.length - upcomingCount;
  let title = t("核验服务正常，今天没有要处理的事", "Verification is working; nothing is due today");
  if (dueTodayCount > 0) {
    title = t(`核验服务正常，今天有 ${dueTodayCount} 件事要处理`, `Verification is working; tasks due today: ${dueTodayCount}`);
  }

  if (tasks.length === 0 && freshCount === admittedProvinces.length && data.healthyVoters === data.voterCount) {
    title = t("一切正常，没有要处理的事", "Everything is working; no action is needed");
  }

  return headline("ok", title, [
    t(
      `已接入 ${admittedProvinces.length} 个省份，${freshCount} 个数据及时。`,
      `Provinces: ${admittedProvinces.length} connected, ${freshCount} with fresh data. `
    ),
    upcomingCount > 0 && t(`另有 ${upcomingCount} 件事将在一个月内到期。`, `Other tasks due within a month: ${upcomingCount}.`),
  ]);
}

function taskRow(data, task) {
  let dueLabel = task.urgent ? t("现在", "Now") : t("今天", "Today");
  if (isDueAfterToday(data, task)) {
    dueLabel = formatDuration(-data.secondsSince(task.until));
  }

  const note = task.until
    ? formatDate(task.until).replace(/^\d+年| \d+$/, "")
    : task.since && t(`${formatTime(task.since)} 起`, `since ${formatTime(task.since)}`);
  return h(
    "li",
    h("span.by", dueLabel, h("small", note)),
    h("div", h("b", task.title), h("p", task.text)),
    task.href &&
      h(
        "a.button",
        { href: task.href },
        task.href === "#members" ? t("查看节点", "See nodes") : t("看详情", "See details")
      )
  );
}

function provinceTile(province) {
  if (!province) {
    return null;
  }

  const { kind, label, href } = describeStanding(province);
  if (kind !== "ok") {
    return {
      href,
      icon: kind,
      kind: kind === "no" ? "gone" : "stale",
      note: province.standing === "stale" ? formatDuration(province.ageSeconds) : label,
    };
  }

  return {
    href,
    kind: province.local ? "own" : "",
    note: province.logLag
      ? t(`落后 ${formatCount(province.logLag)} 条`, `${formatCount(province.logLag)} behind`)
      : formatDuration(province.ageSeconds),
  };
}

export function overviewScreen() {
  const element = h("div.page");

  function update(data) {
    const tasks = collectTasks(data);
    redraw(
      element,
      overviewHeadline(data, tasks),
      h(
        "div.ops",
        h(
          "div",
          tasks.length > 0 &&
            sheet(
              t("要处理的事", "To do"),
              h("span.muted", t("最急的在上面", "most urgent first")),
              h("ol.todo", tasks.map((task) => taskRow(data, task)))
            ),
          sheet(
            t("各省数据", "Provinces"),
            h("span.muted", t("数据多久前更新，收到不全时显示落后条数", "data age, or number of entries behind")),
            linkGrid(
              (code) => provinceTile(data.provinces.find((p) => p.province === code)),
              data.provinces.map((p) => p.province)
            )
          ),
          mirrorSheet(data),
          crlSheet(data)
        ),
        h(
          "div",
          sheet(
            t("本省节点", "Nodes"),
            h("a", { href: "#members" }, t("管理节点和备份", "Nodes and backup")),
            memberTable(data)
          ),
          plotSheet(data)
        )
      )
    );
  }

  return { element, update };
}
