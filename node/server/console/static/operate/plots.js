// Plots of recent load, over all nodes that responded. The nodes keep 24 hours of samples in memory.

import { formatCount, muted, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { t, toBeijingTime } from "../lib/text.js";
import { barChart } from "./chart.js";
import { formatBytes } from "./components.js";

const barCount = 24;
const barsPerLabel = 6;
const sampleMs = 300_000;
const hourMs = 3_600_000;

const round = (n) => Number(n.toPrecision(n < 100 ? 2 : 4));
const formatClock = (ms) => toBeijingTime(ms).toISOString().slice(11, 16);

/**
 * Creates one plot with a bar for each barMs. valueOf returns a sample's value in unit, or NaN if it
 * has none, and combine merges two values of the same bar. summarize gets the values of the bars
 * that have one, and returns the figure above the plot.
 */
function renderPlot(data, barMs, { title, unit, valueOf, combine, summarize, ...chartOptions }) {
  const firstBar = Math.floor(data.now / barMs) - barCount + 1;
  const values = Array(barCount).fill(null);
  for (const sample of data.reports.flatMap((report) => report.samples)) {
    const i = Math.floor(Date.parse(sample.from) / barMs) - firstBar;
    const value = valueOf(sample);
    if (i in values && !Number.isNaN(value)) {
      values[i] = values[i] === null ? value : combine(values[i], value);
    }
  }

  const noData = t("暂无数据", "no data");
  const bars = values.map((value, i) => {
    const clock = formatClock((firstBar + i) * barMs);
    return {
      segments: [{ value: value ?? 0 }],
      tooltip: `${clock}\n${value === null ? noData : `${formatCount(value)} ${unit}`}`,
      label: (firstBar + i) % barsPerLabel === 0 && clock,
    };
  });
  const knownValues = values.filter((value) => value !== null);
  return h(
    "figure",
    h("figcaption", title, h("b", knownValues.length > 0 ? summarize(knownValues) : noData)),
    barChart(bars, { description: title, unit, maxSteps: 2, ...chartOptions })
  );
}

const withNote = (text, note) => [text, " ", h("small", note)];

const durationPlot = (title, unit, valueOf) => ({
  title,
  unit,
  valueOf: (sample) => round(valueOf(sample)),
  combine: Math.max,
  summarize: (values) => withNote(`${formatCount(Math.max(...values))} ${unit}`, t("峰值", "at most")),
});

function diskPlot({ reports }) {
  const freeBytes = (report) => report.samples.slice(-1)[0].diskFreeBytes;
  const fullestNode = reports.reduce((a, b) => (freeBytes(b) < freeBytes(a) ? b : a));
  const sizeNote = fullestNode.diskBytes > 0 && t("总容量 ", "of ") + formatBytes(fullestNode.diskBytes);
  return {
    title: t("磁盘可用空间（各节点最小值）", "Free disk space (lowest node)"),
    unit: "GiB",
    valueOf: (sample) => round(sample.diskFreeBytes / 2 ** 30),
    combine: Math.min,
    summarize: () => withNote(formatBytes(freeBytes(fullestNode)), sizeNote),
  };
}

export function plotSheet(data) {
  // Until there are two hours of samples, each sample has its own bar.
  const oldestSampleMs = Math.min(...data.reports.map((report) => Date.parse(report.samples[0].from)));
  const isHourly = data.now - oldestSampleMs > barCount * sampleMs;
  const plots = [
    {
      title: t("核验量", "Checks"),
      unit: isHourly ? t("次/小时", "per hour") : t("次/5 分钟", "per 5 min"),
      valueOf: (sample) => sample.verdicts,
      combine: (a, b) => a + b,
      summarize: (values) => withNote(formatCount(values.reduce((a, b) => a + b)) + t(" 次", ""), t("合计", "in all")),
      minStep: 1,
    },
    durationPlot(t("判定耗时（99 分位）", "Time to judge (99th percentile)"), t("毫秒", "ms"), (s) => s.verdictMicros / 1e3),
    data.provinces.length > 1 &&
      durationPlot(
        t("状态变更送达首个外省的耗时", "Time for a change to reach another province"),
        t("秒", "s"),
        (s) => s.publishMicros / 1e6
      ),
    diskPlot(data),
  ];
  const missingCount = data.missing.length;
  return sheet(
    isHourly ? t("近 24 小时运行情况", "Last 24 hours") : t("近 2 小时运行情况", "Last 2 hours"),
    muted(
      missingCount > 0
        ? t(`缺少 ${missingCount} 个节点的数据`, `nodes without data: ${missingCount}`)
        : t("北京时间；节点重启后重新记录", "Beijing time; a restart clears a node's history")
    ),
    h("div.plots", plots.filter(Boolean).map((plot) => renderPlot(data, isHourly ? hourMs : sampleMs, plot)))
  );
}
