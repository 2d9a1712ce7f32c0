// The screen for one member: its tasks, its state, the evidence against it, its authorities and its
// history.

import { definitionList, formatCount, headline, redraw, searchBox, sheet, tableHeader } from "../lib/dashboard.js";
import { h, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatAge, formatDate, formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import {
  createPanel,
  emptyMessage,
  fetchJSON,
  formatListNumber,
  iconByLevel,
  localizedText,
  muted,
} from "./components.js";
import { historySheet } from "./history.js";

const unknownLabel = t("未知", "unknown");

const comparisonLabels = {
  older: t("（不是最新的）", " (out of date)"),
  newer: t("（比本节点的新）", " (newer than this node's)"),
  rival: t("（内容不同）", " (content differs)"),
};

const coverageLabels = { log: t("写入状态日志", "in the status log"), none: t("不报送", "not reported") };

/** Says which national list a member holds. */
export function describeNationalList(member) {
  if (!member.nationalList) {
    return unknownLabel;
  }

  return comparisonLabels[member.holds]
    ? h("b", formatListNumber(member.nationalList), comparisonLabels[member.holds])
    : formatListNumber(member.nationalList);
}

export const describeDataAge = (member) => (member.issued ? formatAge(member.ageSeconds) : t("从未收到", "never"));

/** Says how many of a member's authorities report their revocations. */
export const describeCoverage = ({ total, none }) =>
  none > 0
    ? h("b", t(`${formatCount(none)} 个不报送`, `${formatCount(none)} not reporting`))
    : total > 0
      ? t("全部报送", "all reporting")
      : "–";

export function describeTrustListExpiry(member, now) {
  if (!member.trustListUntil) {
    return unknownLabel;
  }

  return Date.parse(member.trustListUntil) < Date.parse(now)
    ? h("b", t("已过期", "expired"))
    : formatDate(member.trustListUntil);
}

function taskRow(task, now, withLinks) {
  const secondsLeft = (Date.parse(task.until) - Date.parse(now)) / 1000;
  const dueLabel =
    { urgent: t("现在", "Now"), notice: secondsLeft > 0 ? formatDuration(secondsLeft) : t("留意", "Note") }[task.level] ??
    t("今天", "Today");
  const note = task.until
    ? t(`期限 ${formatDayAndTime(task.until)}`, `deadline ${formatDayAndTime(task.until)}`)
    : task.since && t(`${formatDayAndTime(task.since)} 起`, `since ${formatDayAndTime(task.since)}`);
  return h(
    "li",
    h("span.by", dueLabel),
    h(
      "div",
      h("b", localizedText(task.title)),
      h("p", localizedText(task.text)),
      h("p", t("由谁处理：", "Responsible: "), localizedText(task.who), note && ` · ${note}`),
      task.command && h("p.code", task.command)
    ),
    withLinks && task.members?.length === 1 &&
      h("a.button", { href: `#member=${task.members[0]}` }, t("看详情", "See details"))
  );
}

/**
 * Lists the tasks, if there are any. If withLinks is set, a task about a single member links to
 * that member.
 */
export const taskSheet = (tasks, now, withLinks = true) =>
  tasks.length > 0 &&
  sheet(
    t("要处理的事", "To do"),
    muted(t("最急的在上面", "most urgent first")),
    h("ol.todo", tasks.map((task) => taskRow(task, now, withLinks)))
  );

function stateSheet(member, now) {
  const authorities = member.authorities;
  const coverageCounts = Object.entries(coverageLabels)
    .filter(([kind]) => authorities[kind] > 0)
    .map(([kind, text]) =>
      t(`${formatCount(authorities[kind])} 个${text}`, `${formatCount(authorities[kind])} ${text}`));
  return sheet(
    t("现状", "State"),
    null,
    h(
      "div.inside",
      definitionList(
        [t("持有的国家清单", "National list in use"), describeNationalList(member)],
        [
          t("数据更新于", "Data updated"),
          [
            describeDataAge(member),
            member.issued && t(`（${formatDayAndTime(member.issued)}）`, ` (${formatDayAndTime(member.issued)})`),
          ],
        ],
        [t("程序的格式版本", "Format version"), member.formatVersion || unknownLabel],
        [
          t("信任清单", "Trust list"),
          member.trustList
            ? t(
                `第 ${member.trustList} 版，${formatCount(member.anchors)} 个信任锚`,
                `version ${member.trustList}, ${formatCount(member.anchors)} anchors`
              )
            : unknownLabel,
        ],
        [t("信任清单到期", "Trust list expires"), describeTrustListExpiry(member, now)],
        [t("签发机关的吊销信息", "Revocation reporting"), coverageCounts.join(t("，", ", "))],
        [t("最早到期的证书", "Earliest certificate expiry"), authorities.firstEnd && formatDate(authorities.firstEnd)]
      )
    )
  );
}

const problemSheet = (title, items) =>
  items.length > 0 &&
  sheet(
    title,
    null,
    h("ul.story", items.map(([text, note]) => h("li", statusIcon("no"), h("b", text), h("span", note))))
  );

function authorityTable({ member, authorities, matches, next }, offset, showPage) {
  const headings = [
    t("名称", "Name"),
    t("代码", "Code"),
    t("吊销信息", "Revocations"),
    t("最近心跳不早于", "Last heartbeat at or after"),
    t("证书到期", "Certificate expires"),
  ];
  const describeHeartbeat = (authority) => [
    authority.overdue && h("b", t("心跳超时 ", "overdue ")),
    authority.asOf ? formatDayAndTime(authority.asOf) : !authority.interval && muted(t("未设间隔", "no interval set")),
  ];
  const renderRow = (authority) =>
    h(
      authority.overdue || authority.ending ? "tr.open" : "tr",
      h("td", authority.name),
      h("td.mono", authority.authority),
      [
        coverageLabels[authority.coverage],
        describeHeartbeat(authority),
        authority.ending ? h("b", formatDate(authority.until)) : formatDate(authority.until),
      ].map((cell, i) =>
        h("td", { "data-h": headings[i + 2] }, cell)
      )
    );
  if (!member.trustList) {
    return emptyMessage(t("本节点没有它的信任清单。", "This node does not have the member's trust list."));
  }

  if (member.authorities.total === 0) {
    return emptyMessage(t("没有签发机关。", "This member has no authorities."));
  }

  if (authorities.length === 0) {
    return emptyMessage(t("没有符合条件的签发机关。", "No authority matches the search."));
  }

  const range = `${formatCount(offset + 1)}–${formatCount(offset + authorities.length)} / ${formatCount(matches)}`;
  const pageLink = (from, text) => [
    " · ",
    h("button.link", { type: "button", "data-key": text, onclick: () => showPage(from) }, text),
  ];
  return [
    h(
      "p.inside.muted",
      t("有问题的在上面 · ", "problems listed first · "),
      range,
      offset > 0 && pageLink(0, t("第一页", "First page")),
      next && pageLink(next, t("下一页", "Next page"))
    ),
    h("table.stack", tableHeader(...headings), h("tbody", authorities.map(renderRow))),
  ];
}

/** Creates the screen. query contains "member". */
export function memberScreen(query) {
  const code = query.get("member");
  const [leftColumn, rightColumn, table] = [h("div.part"), h("div.part"), h("div")];
  const finder = searchBox(() => showPage(0));
  let offset = 0;

  function showPage(from) {
    offset = from;
    statePanel.load();
  }

  const statePanel = createPanel(
    t("该成员的现状", "the member's state"),
    () => fetchJSON(`country/members/${code}?from=${offset}&search=${encodeURIComponent(finder.value())}`),
    (detail) => {
      const { member, now } = detail;
      redraw(
        leftColumn,
        taskSheet(detail.due, now, false),
        problemSheet(
          t("不利证据", "Evidence against this member"),
          (member.evidence ?? []).map((e) => [localizedText(e.text), e.since && formatDayAndTime(e.since)])
        ),
        problemSheet(t("被拒绝的信任锚", "Refused anchors"), detail.refusedAnchors.map((a) => [a.id, a.detail]))
      );
      redraw(rightColumn, stateSheet(member, now));
      redraw(table, authorityTable(detail, offset, showPage));
      return headline(
        iconByLevel[member.level],
        localizedText(member.name) + t("：", ": ") + localizedText(member.state),
        t("成员代码 ", "Member ") + member.province
      );
    },
    [leftColumn, rightColumn, table]
  );
  const historyPanel = createPanel(
    t("该成员的变更", "the member's changes"),
    () => fetchJSON(`country/changes?province=${code}`),
    (changes) => [changes.warnings.length > 0 && warningSheet(changes), historySheet(changes)]
  );
  return {
    element: h(
      "div.parts",
      statePanel.element,
      h("div.ops", h("div", leftColumn, historyPanel.element), h("div", rightColumn)),
      sheet(t("签发机关", "Authorities"), finder.element, table)
    ),
    panels: [statePanel, historyPanel],
  };
}
