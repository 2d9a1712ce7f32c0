// The checks of the last 30 days: a chart, the commonest reasons, the issuing provinces, and all of
// these as a CSV file.

import { toCSV } from "../lib/csv.js";
import { emptyMessage, figures, formatCount, muted, sheet } from "../lib/dashboard.js";
import { download, h, notice } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDate, t, toBeijingTime } from "../lib/text.js";
import { barChart } from "./chart.js";

const minChartDays = 7;
const maxTableRows = 6;

// The fields of an api.ResultCounts.
const resultLabels = {
  valid: t("有效", "Valid"),
  invalid: t("无效", "Invalid"),
  indeterminate: t("无法判定", "Indeterminate"),
  notRead: t("未识别到证照", "Not read"),
};
const results = Object.keys(resultLabels);

const sumOf = (numbers) => numbers.reduce((a, b) => a + b, 0);
const totalOf = ({ counts }) => sumOf(results.map((result) => counts[result]));
const reasonName = ({ code, message }) => t(message.zh, message.en.replace(/\.$/, "")) || code;
const issuerName = ({ province }) => (province ? provinceName(province) : t("未能确定", "Not identified"));
const beijingDate = (time) => toBeijingTime(time).toISOString().slice(0, 10);
const formatMonthAndDay = (date) => formatDate(date).replace(/^\d+年| \d+$/, "");
const earliestCountingTime = ({ reports }) => reports.map((report) => report.countingSince).sort()[0];

// Rounding never turns a share into 0% or 100%.
function formatShare(count, total) {
  const share = (100 * count) / total;
  if (count > 0 && share < 0.1) {
    return "<0.1%";
  }

  return count < total && share > 99.9 ? ">99.9%" : `${share.toFixed(1)}%`;
}

const describeMissingNodes = ({ missing }) =>
  missing.length > 0 &&
  t(
    `节点 ${missing.join("、")} 无响应，其核验量未计入。`,
    `The checks of ${missing.join(", ")} are not included, because there was no response.`
  );

// Says which nodes and which period the figures cover.
function describeScope(data) {
  const { reports, checks, node } = data;
  const since = earliestCountingTime(data);
  const startsLate = (report) =>
    beijingDate(report.countingSince) > checks.days[0].date && beijingDate(report.countingSince) > beijingDate(since);
  const mirrorCount = node.mirrors?.length ?? 0;
  return [
    t(
      `统计范围为本省 ${reports.length} 个节点，`,
      `Covers ${reports.length === 1 ? "1 node" : `${reports.length} nodes`} of this province, `
    ),
    mirrorCount > 0
      ? t(`不含 ${mirrorCount} 个镜像节点和已移除的节点。`, `but not its mirrors (${mirrorCount}) or removed nodes. `)
      : t("不含镜像节点和已移除的节点。", "but not mirrors or removed nodes. "),
    beijingDate(since) >= checks.days[0].date
      ? t(`自 ${formatDate(since)}起统计。`, `Counting began on ${formatDate(since)}. `)
      : "",
    ...reports
      .filter(startsLate)
      .map(({ id, countingSince }) =>
        t(`节点 ${id} 自 ${formatDate(countingSince)}起计入。`, `${id} is included from ${formatDate(countingSince)}. `)
      ),
    t("日期按北京时间计。", "Days are in Beijing time."),
  ].join("");
}

// Returns the days since counting began. An earlier day has no checks, unless a clock was wrong.
function countedDays(data) {
  const { days } = data.checks;
  const firstDate = beijingDate(earliestCountingTime(data));
  return days.slice(days.findIndex((day) => day.date >= firstDate || totalOf(day) > 0));
}

function exportCSV(data) {
  const { days, reasons, provinces } = data.checks;
  const row = (section, name, code, item) =>
    [section, name, code, totalOf(item), ...results.map((result) => item.counts[result])];
  const notes = [
    t(`导出时间：${formatDate(data.now)}`, `Exported on ${formatDate(data.now)}`),
    describeScope(data),
    describeMissingNodes(data),
  ];
  const rows = [
    [t("分类", "Breakdown"), t("项目", "Item"), t("代码", "Code"), t("合计", "Total"), ...Object.values(resultLabels)],
    ...countedDays(data).map((day) => row(t("日期", "Day"), day.date, "", day)),
    ...reasons.map((reason) => row(t("原因", "Reason"), reasonName(reason), reason.code, reason)),
    ...provinces.map((issuer) => row(t("发证省", "Issuing province"), issuerName(issuer), issuer.province, issuer)),
    ...notes.filter(Boolean).map((text) => [t("说明", "Note"), text]),
  ];
  download(`${t("核验量统计", "checks")}-${days[days.length - 1].date}.csv`, "text/csv", toCSV(rows));
}

function dailyChart(data) {
  const days = data.checks.days.slice(-Math.max(minChartDays, countedDays(data).length));
  const labelStep = Math.ceil(days.length / 8);
  const bars = days.map((day, i) => {
    const daysAgo = days.length - 1 - i;
    const details = results.map((result) => `${resultLabels[result]} ${formatCount(day.counts[result])}`);
    return {
      segments: results.map((result) => ({ kind: result, value: day.counts[result] })),
      tooltip: [formatDate(day.date), `${t("合计", "Total")} ${formatCount(totalOf(day))}`, ...details].join("\n"),
      label: daysAgo % labelStep === 0 && (daysAgo === 0 ? t("今日", "today") : formatMonthAndDay(day.date)),
      isLabelMinor: daysAgo % (2 * labelStep) !== 0,
    };
  });
  return barChart(bars, {
    description: t("每日核验量柱状图，具体数值可导出查看", "Bar chart of checks per day. The export has the figures."),
    unit: t("次/日", "checks per day"),
    minStep: 1,
    showTotals: days.length === minChartDays,
  });
}

function legend(days, total) {
  const entry = (result) => {
    const count = sumOf(days.map((day) => day.counts[result]));
    const share = count > 0 && t(`（${formatShare(count, total)}）`, ` (${formatShare(count, total)})`);
    return h("span", h(`span.swatch.${result}`), resultLabels[result], " ", h("b", formatCount(count)), share);
  };

  return h("p.key", results.map(entry));
}

/** Creates the sheet with the chart of checks per day. */
export function checksSheet(data) {
  const days = countedDays(data);
  const total = sumOf(days.map(totalOf));
  const times = t("次", "");
  const exportButton = h(
    "button.button",
    { type: "button", "data-key": "export", onclick: () => exportCSV(data) },
    t("导出 CSV", "Export CSV")
  );
  const element = sheet(
    t("核验量统计", "Checks"),
    total > 0 ? exportButton : h("a", { href: "./" }, t("尚无核验，前往核验页面", "None yet: check a credential")),
    data.missing.length > 0 && notice("open", describeMissingNodes(data)),
    figures(
      { label: t("今日", "Today"), value: totalOf(days[days.length - 1]), unit: times },
      days.length > 1 && { label: t("昨日", "Yesterday"), value: totalOf(days[days.length - 2]), unit: times },
      { label: t("近 30 天", "Last 30 days"), value: total, unit: times }
    ),
    dailyChart(data),
    legend(days, total),
    h("p.footnote", describeScope(data))
  );
  element.classList.add("checks");
  return element;
}

// A column is [class, heading, cellOf]. Rows beyond maxTableRows are only counted.
function rankingTable(items, columns) {
  const otherItems = items.slice(maxTableRows);
  const otherCount = formatCount(sumOf(otherItems.map(totalOf)));
  const renderRow = (item) => h("tr", columns.map(([kind, , cellOf]) => h(`td.${kind}`, cellOf(item))));
  return [
    h(
      "table.ranking",
      h("thead", h("tr", columns.map(([kind, heading]) => h(`th.${kind}`, heading)))),
      h("tbody", items.slice(0, maxTableRows).map(renderRow))
    ),
    otherItems.length > 0 &&
      h(
        "p.footnote",
        t(
          `其余 ${otherItems.length} 项共 ${otherCount} 次，详见导出文件。`,
          `${otherItems.length} more, with ${otherCount} checks in all, are listed in the export.`
        )
      ),
  ];
}

/** Creates the tables of reasons and of issuing provinces, if there have been any checks. */
export function breakdownSheets({ checks: { reasons, provinces } }) {
  const total = sumOf(provinces.map(totalOf));
  const countColumn = ["num", t("次数", "Checks"), (item) => formatCount(totalOf(item))];
  const shareColumn = ["num.detail", t("占比", "Share"), (item) => formatShare(totalOf(item), total)];
  const resultsOf = (reason) =>
    results.filter((result) => reason.counts[result] > 0).map((result) => resultLabels[result]).join(" / ");
  const period = () => muted(t("近 30 天", "last 30 days"));
  return (
    total > 0 &&
    h(
      "div.ops.even",
      sheet(
        t("未通过核验的主要原因", "Why checks were not valid"),
        period(),
        reasons.length > 0
          ? rankingTable(reasons, [
              ["", t("原因", "Reason"), reasonName],
              ["nowrap", t("结果", "Result"), resultsOf],
              countColumn,
              shareColumn,
            ])
          : emptyMessage(t("核验结果均为有效。", "Every check was valid."))
      ),
      sheet(
        t("发证省分布", "Issuing provinces"),
        period(),
        rankingTable(provinces, [
          ["", t("发证省", "Province"), issuerName],
          countColumn,
          shareColumn,
          ["num", t("有效率", "Valid"), (issuer) => formatShare(issuer.counts.valid, totalOf(issuer))],
        ])
      )
    )
  );
}
