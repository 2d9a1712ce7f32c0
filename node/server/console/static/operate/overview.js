// The overview: a headline, the tasks, the checks, this province, the other provinces and the plots.

import { authorityTable } from "../lib/authorities.js";
import { definitionList, formatCount, headline, linkGrid, muted, redraw, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { refusalsTitle } from "../lib/refusals.js";
import { iconForTasks, taskSheet } from "../lib/tasks.js";
import { formatDate, formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { breakdownSheets, checksSheet } from "./checks.js";
import { authorityLink } from "./components.js";
import { gapSummary } from "./gaps.js";
import { memberTable } from "./members.js";
import { mirrorSheet } from "./mirrors.js";
import { plotSheet } from "./plots.js";
import { describeStanding, describeSuspension } from "./standing.js";
import { taskLink } from "./tasks.js";

function describeWorkload(tasks) {
  const pressingCount = tasks.filter((task) => task.level !== "notice").length;
  if (tasks.some((task) => task.kind === "unknown")) {
    return t("部分情况未知，待办事项可能不全", "Some things are unknown, so there may be more to do");
  }

  if (pressingCount > 0) {
    return t(`有 ${pressingCount} 项待办需要处理`, `Tasks that need attention: ${pressingCount}`);
  }

  return tasks.length > 0
    ? t(`核验服务正常，有 ${tasks.length} 项例行工作`, `Verification is working; routine tasks: ${tasks.length}`)
    : t("核验服务正常，暂无待办事项", "Verification is working; no action is needed");
}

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
      fatalCheck.detail
    );
  }

  if (data.failedChecks.length > 0) {
    return headline(
      "open",
      t("核验服务正常，但无法变更证照状态", "Verification is working, but statuses cannot be changed"),
      data.failedChecks[0].detail
    );
  }

  const admittedProvinces = data.provinces.filter((p) => p.status === "admitted");
  const freshCount = admittedProvinces.filter((p) => p.standing === "fresh").length;
  return headline(iconForTasks(tasks), describeWorkload(tasks), [
    data.provinces.length === 1
      ? t("目前仅本省接入。", "This is the only province so far. ")
      : t(
          `已接入 ${admittedProvinces.length} 个省份，其中 ${freshCount} 个同步正常。`,
          `Provinces: ${admittedProvinces.length} connected, ${freshCount} with fresh data. `
        ),
  ]);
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
    [t("证书吊销列表", "CRLs"), h("a", { href: "#crls" }, t("查看获取情况", "See their state"))],
    [refusalsTitle, h("a", { href: "#refusals" }, t("按机关和原因查看", "By authority and reason"))],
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
    detail.matches > detail.authorities.length
      ? t(`查找或查看全部 ${total} 个`, `Search all ${total}`)
      : t("查看详情", "See details");
  return sheet(
    t("本省签发机关", "This province's authorities"),
    h("a", { href: `#province=${detail.member.province}` }, linkText),
    authorityTable(detail, authorityLink)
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
    const { tasks } = data;
    redraw(
      element,
      overviewHeadline(data, tasks),
      taskSheet(tasks, taskLink),
      gapSummary(data.gaps),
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
