// Shows how often licences were turned away (api.Refusals), to the operator and to officers.

import { toCSV } from "./csv.js";
import { emptyMessage, formatCount, sheet, stackTable } from "./dashboard.js";
import { button, download, h, notice } from "./dom.js";
import { localizedText } from "./tasks.js";
import { formatDate, formatDayAndTime, t } from "./text.js";

const maxRows = 200;

export const refusalsTitle = t("核验受阻的证照", "Licences turned away");

const headings = [
  t("签发机关", "Authority"),
  t("原因", "Reason"),
  t("近 7 天", "7 days"),
  t("近 30 天", "30 days"),
  t("最近一次", "Latest"),
];

const scope = t(
  "统计各省“无法判定”的核验次数。不含：因核验方自身或其数据过时造成的、已吊销或过期的证照、无法对应到唯一机关的文件，以及离线核验。对未登记印章的文件，每台服务器每天为每个机关最多报告 100 次。伪造文件可冒用任何机关的名义。",
  "These are indeterminate checks in any province. They leave out those caused by the verifier or its outdated data, revoked and expired licences, files that point to no single authority, and offline checks. For unlisted seals, each server reports at most 100 checks a day per authority. A forgery can name any authority."
);

function exportCounts(counts) {
  const rows = counts.map((c) => [c.authority, c.name, c.reason, c.last7Days, c.last30Days, c.latest]);
  download("refusals.csv", "text/csv", toCSV([[t("统一社会信用代码", "Code"), ...headings], ...rows]));
}

/** Creates the sheet. renderName(count) returns the content of a row's first cell. */
export function refusalSheet({ counts, missing, since, off }, renderName = (count) => count.name) {
  if (off) {
    const text = t("本省未启用用证记录，无法统计。", "This province keeps no usage records, so nothing is counted.");
    return sheet(refusalsTitle, null, emptyMessage(text));
  }

  const toCells = (count) => [
    renderName(count),
    [count.unresolved && h("b", t("待处理：", "Unresolved: ")), count.message ? localizedText(count.message) : count.reason],
    formatCount(count.last7Days),
    formatCount(count.last30Days),
    formatDayAndTime(count.latest),
  ];
  return sheet(
    refusalsTitle,
    counts.length > 0 && button(t("导出 CSV", "Export CSV"), () => exportCounts(counts)),
    missing &&
      notice("open", t(`未计入节点 ${missing.join("、")} 的数据。`, `The counts of ${missing.join(", ")} are missing.`)),
    stackTable(headings, counts.slice(0, maxRows).map(toCells), t("近 30 天未收到报告。", "None reported in 30 days.")),
    h(
      "p.footnote",
      counts.length > maxRows &&
        t(`仅显示前 ${maxRows} 行，完整数据请导出。`, `Showing the first ${maxRows} rows; the export has all. `),
      scope,
      since && t(`自 ${formatDate(since)}起统计。`, ` Counting began on ${formatDate(since)}.`)
    )
  );
}
