// The province's mirrors: a task, and a sheet of the overview.

import { columns, count, scrolling, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { clock, date, duration, t } from "../lib/text.js";

const title = t("镜像节点", "Mirrors");
const moment = (time) => `${date(time)} ${clock(time)}`;

// Says what is wrong, in the order of api.AdmittedMirror.Problem.
function problem(m) {
  if (m.health === "silent") {
    return t(`自 ${moment(m.lastContact)} 起没有报告`, `no report since ${moment(m.lastContact)}`);
  }

  if (m.lacking > 0) {
    return t(`缺少 ${m.lacking} 个省的数据`, `provinces without data: ${m.lacking}`);
  }

  if (m.health === "behind") {
    return t(`落后 ${duration(m.lagSeconds)}`, `${duration(m.lagSeconds)} behind`);
  }

  if (m.waitingSeconds > 3600) {
    return t(
      `用证记录已积压 ${duration(m.waitingSeconds)}`,
      `usage records pending for ${duration(m.waitingSeconds)}`
    );
  }

  if (m.recordsLost > 0) {
    return t(`丢失 ${count(m.recordsLost)} 条用证记录`, `usage records lost: ${count(m.recordsLost)}`);
  }

  return "";
}

/**
 * Returns one task for all mirrors with a problem, and names the first five. A mirror behind a
 * one-way gate never reports, so that is none.
 */
export function mirrorTasks({ node: { mirrors = [] } }) {
  const bad = mirrors.filter(problem);
  if (bad.length === 0) {
    return [];
  }

  const named = bad.slice(0, 5).map((m) => m.name + t("：", ": ") + problem(m)).join(t("；", "; "));
  return [
    {
      title: t(`${bad.length} 个镜像节点需要检查`, `Mirrors that need attention: ${bad.length}`),
      text: named + (bad.length > 5 ? " …" : ""),
    },
  ];
}

function row(m) {
  const never = m.health === "never-reported";
  const state = never ? t("从未报告", "never reported") : problem(m) || t("正常", "up to date");
  const version = m.release
    ? t(`${m.release}，格式 ${m.formatVersion}`, `${m.release}, format ${m.formatVersion}`)
    : "—";
  return h(
    "tr",
    h("td", m.name),
    h("td", m.region),
    h("td", version),
    h("td", never || m.health === "silent" ? "—" : duration(m.lagSeconds)),
    h("td", problem(m) ? h("b", state) : state)
  );
}

/** Lists the mirrors, those with problems first. */
export function mirrorSheet({ node: { mirrors = [] } }) {
  const current = mirrors.filter((m) => m.health === "current").length;
  return (
    mirrors.length > 0 &&
    sheet(
      title,
      h("span.muted", t(`${mirrors.length} 个中 ${current} 个数据及时`, `${current} of ${mirrors.length} up to date`)),
      scrolling(
        title,
        h(
          "table",
          columns(t("名称", "Name"), t("地区", "Region"), t("版本", "Version"), t("落后", "Lag"), t("状态", "Health")),
          h("tbody", [...mirrors.filter(problem), ...mirrors.filter((m) => !problem(m))].map(row))
        )
      )
    )
  );
}
