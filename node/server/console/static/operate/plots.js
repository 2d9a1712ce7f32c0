// Plots of the last 24 hours, over all nodes that responded.

import { sheet } from "../lib/dashboard.js";
import { h, svg } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { size } from "./parts.js";

const step = 300_000; // milliseconds between samples
const slots = 288;
const round = (n) => Number(n.toPrecision(n < 100 ? 2 : 4));

/** Returns [slot, value] pairs in order of time. combine merges the values of two nodes. */
function series(data, value, combine) {
  const points = new Map();
  for (const sample of data.reports.flatMap((r) => r.samples)) {
    const slot = Math.floor(Date.parse(sample.from) / step) - Math.floor(data.now / step) + slots;
    const v = value(sample);
    if (v !== undefined && slot >= 0 && slot <= slots) {
      points.set(slot, points.has(slot) ? combine(points.get(slot), v) : v);
    }
  }

  return [...points].sort(([a], [b]) => a - b);
}

// Intervals without a value stay empty.
function plot(title, points, format, limit) {
  const peak = Math.max(0, ...points.map(([, v]) => v));
  const y = (v) => 39 - (36 * v) / (Math.max(peak, limit ?? 0) || 1);
  const line = points.map(([x, v], i) => `${points[i - 1]?.[0] === x - 1 ? "L" : "M"}${x} ${y(v)}h1`).join("");
  const [slot, last] = points.slice(-1)[0] ?? [];
  const note = limit
    ? t(`低于 ${format(limit)} 告警`, `alert below ${format(limit)}`)
    : peak > 0 && t("最高 ", "peak ") + format(peak);
  return h(
    "figure",
    h("figcaption", title),
    h("b", slot >= slots - 1 ? format(last) : t("暂无", "none")),
    " ",
    h("small.muted", note),
    svg(
      "svg",
      { viewBox: `0 0 ${slots + 1} 40`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("path.area", { d: points.map(([x, v]) => `M${x} 40V${y(v)}h1V40z`).join("") }),
      svg("path.line", { d: line }),
      limit > 0 && svg("path.limit", { d: `M0 ${y(limit)}H${slots}` })
    )
  );
}

export function plots(data) {
  const free = (r) => r.samples.slice(-1)[0].diskFreeBytes;
  const fullest = data.reports.reduce((a, b) => (free(b) < free(a) ? b : a));
  const silent = data.missing.length;
  const note = silent
    ? t(`缺 ${silent} 个节点的数据`, `nodes without data: ${silent}`)
    : t("数字是现在", "figures show current values");
  return sheet(
    t("最近 24 小时", "Last 24 hours"),
    h("span.muted", note),
    h(
      "div.plots",
      plot(t("每秒核验", "Checks per second"), series(data, (s) => s.verdicts / s.seconds, (a, b) => a + b), (v) =>
        round(v) + t(" 次", "")
      ),
      plot(
        t("判定耗时（99% 以内）", "Verdict latency (99th percentile)"),
        series(data, (s) => s.verdictMicros, Math.max),
        (v) => round(v / 1e3) + t(" 毫秒", " ms")
      ),
      plot(
        t("本省变更到首个外省生效", "Time for a change to reach the first province"),
        series(data, (s) => s.publishMicros, Math.max),
        (v) => round(v / 1e6) + t(" 秒", " s")
      ),
      plot(
        t("磁盘剩余（最少的节点）", "Free disk space (lowest node)"),
        series(data, (s) => s.diskFreeBytes, Math.min),
        size,
        fullest.diskBytes / 5
      )
    )
  );
}
