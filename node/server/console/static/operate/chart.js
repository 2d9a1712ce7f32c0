// Draws bar charts with axes. Positions are percentages, so a chart fits any width without
// stretching its text.

import { formatCount } from "../lib/dashboard.js";
import { h, svg } from "../lib/dom.js";

const percent = (fraction) => `${(100 * fraction).toFixed(3)}%`;
const totalOf = (bar) => bar.segments.reduce((sum, segment) => sum + segment.value, 0);

// Returns round values from 0 to at least peak, with at most maxSteps steps of at least minStep.
function axisTicks(peak, maxSteps, minStep) {
  const roughStep = Math.max((peak || maxSteps) / maxSteps, minStep);
  const magnitude = 10 ** Math.floor(Math.log10(roughStep));
  const step = [1, 2, 5, 10].map((factor) => factor * magnitude).find((candidate) => candidate >= roughStep);
  const stepCount = peak > 0 ? Math.ceil(peak / step) : maxSteps;
  return Array.from({ length: stepCount + 1 }, (_, i) => Number((i * step).toPrecision(12)));
}

/**
 * Creates a chart. A bar is { segments, tooltip, label, isLabelMinor }: segments are { kind, value }
 * from the bottom up, label is its optional text on the horizontal axis, and a phone hides minor
 * labels. description is for screen readers, and unit heads the vertical axis.
 */
export function barChart(bars, { description, unit, maxSteps = 4, minStep = 0, showTotals = false }) {
  const ticks = axisTicks(Math.max(0, ...bars.map(totalOf)), maxSteps, minStep);
  const top = ticks[ticks.length - 1];
  const yOf = (value) => percent(1 - value / top);
  const rule = (kind, value) => svg(`line.${kind}`, { x1: 0, x2: "100%", y1: yOf(value), y2: yOf(value) });

  function renderBar(bar, i) {
    const xOf = (fraction) => percent((i + fraction) / bars.length);
    let sum = 0;
    const segments = bar.segments.map(({ kind = "", value }) => {
      sum += value;
      const width = percent(0.7 / bars.length);
      return svg(`rect.${kind}`, { x: xOf(0.15), y: yOf(sum), width, height: percent(value / top) });
    });
    const labelAttributes = { x: xOf(0.5), y: "100%", dy: "1.4em" };
    return svg(
      "g",
      svg("title", bar.tooltip),
      svg("rect.column", { x: xOf(0), width: percent(1 / bars.length), height: "100%" }),
      segments,
      showTotals && sum > 0 && svg("text.total.minor", { x: xOf(0.5), y: yOf(sum), dy: "-.4em" }, formatCount(sum)),
      bar.label && svg(bar.isLabelMinor ? "text.label.minor" : "text.label", labelAttributes, bar.label)
    );
  }

  const chart = h(
    "div.chart",
    h("p", unit),
    svg(
      "svg",
      { role: "img", "aria-label": description },
      ticks.map((tick) => [
        rule(tick === 0 ? "baseline" : "", tick),
        svg("text.tick", { x: "-.5em", y: yOf(tick), dy: ".35em" }, formatCount(tick)),
      ]),
      bars.map(renderBar)
    )
  );
  chart.style.setProperty("--axis-width", `${Math.max(2, ...ticks.map((tick) => formatCount(tick).length)) + 1}ch`);
  return chart;
}
