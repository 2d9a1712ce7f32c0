// Plots of the last 24 hours, over all nodes that responded.

import { sheet } from "../lib/dashboard.js";
import { h, svg } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { formatBytes } from "./components.js";

const sampleIntervalMs = 300_000;
const slotCount = 288;
const round = (n) => Number(n.toPrecision(n < 100 ? 2 : 4));

/** Returns [slot, value] pairs in order of time. combine merges the values of two nodes. */
function buildSeries(data, valueOf, combine) {
  const points = new Map();
  for (const sample of data.reports.flatMap((r) => r.samples)) {
    const slot =
      Math.floor(Date.parse(sample.from) / sampleIntervalMs) - Math.floor(data.now / sampleIntervalMs) + slotCount;
    const value = valueOf(sample);
    if (value !== undefined && slot >= 0 && slot <= slotCount) {
      points.set(slot, points.has(slot) ? combine(points.get(slot), value) : value);
    }
  }

  return [...points].sort(([a], [b]) => a - b);
}

// Intervals without a value stay empty.
function renderPlot(title, points, format, alertThreshold) {
  const peak = Math.max(0, ...points.map(([, value]) => value));
  const toY = (value) => 39 - (36 * value) / (Math.max(peak, alertThreshold ?? 0) || 1);
  const linePath = points
    .map(([x, value], i) => `${points[i - 1]?.[0] === x - 1 ? "L" : "M"}${x} ${toY(value)}h1`)
    .join("");
  const [slot, latestValue] = points.slice(-1)[0] ?? [];
  const note = alertThreshold
    ? t(`低于 ${format(alertThreshold)} 告警`, `alert below ${format(alertThreshold)}`)
    : peak > 0 && t("最高 ", "peak ") + format(peak);
  return h(
    "figure",
    h("figcaption", title),
    h("b", slot >= slotCount - 1 ? format(latestValue) : t("暂无", "none")),
    " ",
    h("small.muted", note),
    svg(
      "svg",
      { viewBox: `0 0 ${slotCount + 1} 40`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("path.area", { d: points.map(([x, value]) => `M${x} 40V${toY(value)}h1V40z`).join("") }),
      svg("path.line", { d: linePath }),
      alertThreshold > 0 && svg("path.limit", { d: `M0 ${toY(alertThreshold)}H${slotCount}` })
    )
  );
}

export function plotSheet(data) {
  const freeBytes = (r) => r.samples.slice(-1)[0].diskFreeBytes;
  const fullestNode = data.reports.reduce((a, b) => (freeBytes(b) < freeBytes(a) ? b : a));
  const missingNodeCount = data.missing.length;
  const note = missingNodeCount
    ? t(`缺 ${missingNodeCount} 个节点的数据`, `nodes without data: ${missingNodeCount}`)
    : t("数字是现在", "figures show current values");
  return sheet(
    t("最近 24 小时", "Last 24 hours"),
    h("span.muted", note),
    h(
      "div.plots",
      renderPlot(
        t("每秒核验", "Checks per second"),
        buildSeries(data, (s) => s.verdicts / s.seconds, (a, b) => a + b),
        (value) => round(value) + t(" 次", "")
      ),
      renderPlot(
        t("判定耗时（99% 以内）", "Verdict latency (99th percentile)"),
        buildSeries(data, (s) => s.verdictMicros, Math.max),
        (value) => round(value / 1e3) + t(" 毫秒", " ms")
      ),
      renderPlot(
        t("本省变更到首个外省生效", "Time for a change to reach the first province"),
        buildSeries(data, (s) => s.publishMicros, Math.max),
        (value) => round(value / 1e6) + t(" 秒", " s")
      ),
      renderPlot(
        t("磁盘剩余（最少的节点）", "Free disk space (lowest node)"),
        buildSeries(data, (s) => s.diskFreeBytes, Math.min),
        formatBytes,
        fullestNode.diskBytes / 5
      )
    )
  );
}
