// The screen for one member: its tasks, its state, the evidence against it, its authorities and its
// history.

import { authoritySheet, fetchMemberDetail } from "../lib/authorities.js";
import { createPanel, definitionList, formatCount, headline, redraw, sheet } from "../lib/dashboard.js";
import { h, statusIcon } from "../lib/dom.js";
import { shortProvinceName } from "../lib/provinces.js";
import { provinceName } from "../lib/shell.js";
import { taskSheet } from "../lib/tasks.js";
import { formatAge, formatDate, formatDayAndTime, t } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import { fetchJSON, formatListNumber, iconByLevel, localizedText } from "./components.js";
import { historySheet } from "./history.js";

const unknownLabel = t("未知", "unknown");

const comparisonLabels = {
  older: t("（非最新）", " (out of date)"),
  newer: t("（新于本节点）", " (newer than this node's)"),
  rival: t("（内容不一致）", " (content differs)"),
};

const coverageLabels = { log: t("已承诺", "committed"), none: t("未承诺", "not committed") };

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

/** Says whose data a member receives. It names at most maxNames missing provinces, and counts the others. */
export function describeReception({ receives, missing }, maxNames = Infinity) {
  if (receives === "all") {
    return t("全部", "all");
  }

  if (!missing) {
    return unknownLabel;
  }

  const nameOf = (code) => shortProvinceName(code) ?? provinceName(code);
  const names = missing.slice(0, maxNames).map(nameOf).join(t("、", ", "));
  const omittedCount = missing.length - maxNames;
  return h(
    "b",
    t(`缺${names}`, `lacks ${names}`),
    omittedCount > 0 && t(`等 ${missing.length} 个成员`, ` and ${omittedCount} more`)
  );
}

function describeReportTime({ reportedAt }) {
  const time = reportedAt && formatDayAndTime(reportedAt);
  return time && t(`（该成员于 ${time} 报告）`, ` (reported by the member, ${time})`);
}

/** Says how many of a member's authorities have committed to reporting revocations. */
export const describeCoverage = ({ total, none }) =>
  none > 0
    ? h("b", t(`${formatCount(none)} 个未承诺`, `${formatCount(none)} not committed`))
    : total > 0
      ? t("均已承诺", "all committed")
      : "–";

export function describeTrustListExpiry(member, now) {
  if (!member.trustListUntil) {
    return unknownLabel;
  }

  return Date.parse(member.trustListUntil) < Date.parse(now)
    ? h("b", t("已过期", "expired"))
    : formatDate(member.trustListUntil);
}

function stateSheet(member, now) {
  const authorities = member.authorities;
  const coverageCounts = Object.entries(coverageLabels)
    .filter(([kind]) => authorities[kind] > 0)
    .map(([kind, text]) =>
      t(`${formatCount(authorities[kind])} 个${text}`, `${formatCount(authorities[kind])} ${text}`));
  return sheet(
    t("数据状态", "State"),
    null,
    h(
      "div.inside.wide-pairs",
      definitionList(
        [t("所用国家清单", "National list in use"), describeNationalList(member)],
        [
          t("数据更新时间", "Data updated"),
          [
            describeDataAge(member),
            member.issued && t(`（${formatDayAndTime(member.issued)}）`, ` (${formatDayAndTime(member.issued)})`),
          ],
        ],
        [t("数据接收", "Receives"), [describeReception(member), describeReportTime(member)]],
        [t("支持的格式版本", "Format version"), member.formatVersion || unknownLabel],
        [
          t("信任清单", "Trust list"),
          member.trustList
            ? t(
                `第 ${member.trustList} 号，${formatCount(member.anchors)} 个信任锚`,
                `version ${member.trustList}, ${formatCount(member.anchors)} anchors`
              )
            : unknownLabel,
        ],
        [t("单个签章单位", "Single signers"), member.trustList ? formatCount(member.singleSigners ?? 0) : unknownLabel],
        [t("信任清单有效期至", "Trust list expires"), describeTrustListExpiry(member, now)],
        [t("吊销报送承诺", "Revocation commitment"), coverageCounts.join(t("，", ", "))],
        [t("证书最早到期日", "Earliest certificate expiry"), authorities.firstEnd && formatDate(authorities.firstEnd)]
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

/** Creates the screen. query contains "member". */
export function memberScreen(query) {
  const code = query.get("member");
  const [detailArea, warningArea] = [h("div.part"), h("div.part")];
  const authorities = authoritySheet(code);
  const statePanel = createPanel(
    t("该成员的状态", "the member's state"),
    () => fetchMemberDetail(code),
    (detail) => {
      const { member, now } = detail;
      redraw(
        detailArea,
        taskSheet(detail.due),
        problemSheet(
          t("异常情况及证据", "Evidence against this member"),
          (member.evidence ?? []).map((e) => [localizedText(e.text), e.since && formatDayAndTime(e.since)])
        ),
        problemSheet(t("未通过校验的信任锚", "Refused anchors"), detail.refusedAnchors.map((a) => [a.id, a.detail])),
        stateSheet(member, now)
      );
      return headline(
        iconByLevel[member.level],
        localizedText(member.name) + t("：", ": ") + localizedText(member.state),
        t("成员代码 ", "Member ") + member.province
      );
    },
    [detailArea]
  );
  const historyPanel = createPanel(
    t("该成员的变更记录", "the member's changes"),
    () => fetchJSON(`country/changes?province=${code}`),
    (changes) => {
      redraw(warningArea, changes.warnings.length > 0 && warningSheet(changes));
      return historySheet(changes);
    },
    [warningArea]
  );
  return {
    element: h("div.parts", statePanel.element, detailArea, warningArea, authorities.element, historyPanel.element),
    panels: [statePanel, authorities, historyPanel],
  };
}
