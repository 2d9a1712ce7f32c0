// The overview: a headline, the tasks, the checks, this province, the other provinces and the plots.

import { authorityTable } from "../lib/authorities.js";
import { definitionList, formatCount, headline, linkGrid, muted, redraw, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { formatDate, formatDayAndTime, formatDuration, formatTime, t } from "../lib/text.js";
import { breakdownSheets, checksSheet } from "./checks.js";
import { crlLink } from "./crls.js";
import { memberTable } from "./members.js";
import { mirrorSheet } from "./mirrors.js";
import { plotSheet } from "./plots.js";
import { describeStanding, describeSuspension } from "./standing.js";
import { collectTasks, describeFailedCheck } from "./tasks.js";

const maxAuthorityRows = 5;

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
      t("本节点目前无法提供核验服务", "This node cannot check credentials right now"),
      describeFailedCheck(fatalCheck)
    );
  }

  if (data.failedChecks.length > 0) {
    return headline(
      "open",
      t("核验服务正常，但无法变更证照状态", "Verification is working, but statuses cannot be changed"),
      describeFailedCheck(data.failedChecks[0])
    );
  }

  const admittedProvinces = data.provinces.filter((p) => p.status === "admitted");
  const freshCount = admittedProvinces.filter((p) => p.standing === "fresh").length;
  const upcomingCount = tasks.filter((task) => isDueAfterToday(data, task)).length;
  const dueTodayCount = tasks.length - upcomingCount;
  let title = t("核验服务正常，今日无待办事项", "Verification is working; nothing is due today");
  if (dueTodayCount > 0) {
    title = t(`核验服务正常，今日有 ${dueTodayCount} 项待办`, `Verification is working; tasks due today: ${dueTodayCount}`);
  }

  if (tasks.length === 0 && freshCount === admittedProvinces.length && data.healthyVoters === data.voterCount) {
    title = t("核验服务正常，暂无待办事项", "Verification is working; no action is needed");
  }

  return headline("ok", title, [
    data.provinces.length === 1
      ? t("目前仅本省接入。", "This is the only province so far. ")
      : t(
          `已接入 ${admittedProvinces.length} 个省份，其中 ${freshCount} 个数据及时。`,
          `Provinces: ${admittedProvinces.length} connected, ${freshCount} with fresh data. `
        ),
    upcomingCount > 0 && t(`另有 ${upcomingCount} 项待办将在一个月内到期。`, `Other tasks due within a month: ${upcomingCount}.`),
    data.records &&
      !data.records.database &&
      t(
        "用证记录未存入 PostgreSQL：试点期间可不处理，生产环境应设置 records.postgres。",
        " Usage records are not in PostgreSQL. That is enough for a pilot; in production, set records.postgres."
      ),
  ]);
}

function taskRow(data, task) {
  let dueLabel = task.urgent ? t("立即", "Now") : t("今日", "Today");
  if (isDueAfterToday(data, task)) {
    dueLabel = formatDuration(-data.secondsSince(task.until)) + t("内", "");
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
        task.href === "#members" ? t("查看节点", "See nodes") : t("查看详情", "See details")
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

const taskSheet = (data, tasks) =>
  tasks.length > 0 &&
  sheet(
    t("待办事项", "To do"),
    tasks.length > 1 && muted(t("按紧急程度排序", "most urgent first")),
    h("ol.todo", tasks.map((task) => taskRow(data, task)))
  );

// Describes an api.AuthorityCounts.
function describeAuthorities({ total, overdue, ending, none }) {
  const problems = [
    [overdue, t("个心跳超时", "overdue")],
    [ending, t("个证书即将到期", "expiring")],
    [none, t("个未承诺报送吊销信息", "not committed to reporting revocations")],
  ]
    .filter(([count]) => count > 0)
    .map(([count, text]) => `${formatCount(count)} ${text}`);
  const details = problems.join(t("，", ", "));
  return formatCount(total) + t(" 个", "") + (details && t(`（${details}）`, ` (${details})`));
}

const describeTolerance = ({ failureTolerance }) =>
  failureTolerance > 0
    ? t(`可容忍 ${failureTolerance} 个节点故障`, `${failureTolerance} to spare`)
    : t("无冗余", "none to spare");

function localSheet(data) {
  const province = data.provinces.find((p) => p.local);
  const member = data.localDetail?.member;
  const standing = province && describeStanding(province);
  const facts = definitionList(
    [t("集群容错", "Voters"), describeTolerance(data)],
    [t("本省数据", "Published data"), standing && h("a", { href: standing.href }, standing.label)],
    [t("签发机关", "Authorities"), member?.trustList && describeAuthorities(member.authorities)],
    [t("信任清单有效期至", "Trust list expires"), member?.trustListUntil && formatDate(member.trustListUntil)],
    [t("证书吊销列表", "CRLs"), crlLink(data)],
    [t("上次备份", "Last backup"), data.backup ? formatDayAndTime(data.backup.last) : t("无记录", "none recorded")],
    [t("程序版本", "Version"), [...new Set(data.reports.map((report) => report.version))].join(t("、", ", "))]
  );
  return sheet(
    t("本省概况", "This province"),
    h("a", { href: "#members" }, t("节点与备份管理", "Nodes and backup")),
    memberTable(data),
    h("div.inside.local", facts)
  );
}

// Lists the first authorities. The node puts those with problems first.
function authoritySummary({ localDetail: detail }) {
  if (!detail) {
    return null;
  }

  const total = formatCount(detail.matches);
  const linkText =
    detail.matches > maxAuthorityRows
      ? t(`查找或查看全部 ${total} 个`, `Search all ${total}`)
      : t("查看详情", "See details");
  return sheet(
    t("本省签发机关", "This province's authorities"),
    h("a", { href: `#province=${detail.member.province}` }, linkText),
    authorityTable({ ...detail, authorities: detail.authorities.slice(0, maxAuthorityRows) })
  );
}

const provinceSheet = ({ provinces }) =>
  provinces.length > 1 &&
  sheet(
    t("各省数据", "Provinces"),
    muted(t("距上次更新的时间；未同步完的显示落后条数", "data age, or number of entries behind")),
    linkGrid((code) => provinceTile(provinces.find((p) => p.province === code)), provinces.map((p) => p.province))
  );

export function overviewScreen() {
  const element = h("div.page.parts");

  function update(data) {
    const tasks = collectTasks(data);
    redraw(
      element,
      overviewHeadline(data, tasks),
      taskSheet(data, tasks),
      h("div.ops.even", checksSheet(data), localSheet(data)),
      breakdownSheets(data),
      provinceSheet(data),
      authoritySummary(data),
      mirrorSheet(data),
      plotSheet(data)
    );
  }

  return { element, update };
}
