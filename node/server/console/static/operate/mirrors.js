// The province's mirrors: a task, and a sheet of the overview.

import { formatCount, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { formatDate, formatDuration, formatTime, t } from "../lib/text.js";

const title = t("镜像节点", "Mirrors");
const headings = [t("名称", "Name"), t("地区", "Region"), t("版本", "Version"), t("同步滞后", "Lag"), t("状态", "Health")];
const formatDateTime = (time) => `${formatDate(time)} ${formatTime(time)}`;

// Says what is wrong, in the order of api.AdmittedMirror.Problem.
function describeProblem(mirror) {
  if (mirror.health === "silent") {
    return t(`自 ${formatDateTime(mirror.lastContact)} 起未上报状态`, `no report since ${formatDateTime(mirror.lastContact)}`);
  }

  if (mirror.lacking > 0) {
    return t(`缺少 ${mirror.lacking} 个省份的数据`, `provinces without data: ${mirror.lacking}`);
  }

  if (mirror.health === "behind") {
    return t(`落后 ${formatDuration(mirror.lagSeconds)}`, `${formatDuration(mirror.lagSeconds)} behind`);
  }

  if (mirror.waitingSeconds > 3600) {
    return t(
      `用证记录已积压 ${formatDuration(mirror.waitingSeconds)}`,
      `usage records pending for ${formatDuration(mirror.waitingSeconds)}`
    );
  }

  if (mirror.recordsLost > 0) {
    return t(`丢失 ${formatCount(mirror.recordsLost)} 条用证记录`, `usage records lost: ${formatCount(mirror.recordsLost)}`);
  }

  return "";
}

function mirrorRow(mirror) {
  const hasNeverReported = mirror.health === "never-reported";
  const state = hasNeverReported ? t("从未上报", "never reported") : describeProblem(mirror) || t("正常", "up to date");
  const version = mirror.release
    ? t(`${mirror.release}，格式版本 ${mirror.formatVersion}`, `${mirror.release}, format ${mirror.formatVersion}`)
    : "—";
  const lag = hasNeverReported || mirror.health === "silent" ? "—" : formatDuration(mirror.lagSeconds);
  return h(
    "tr",
    h("td", mirror.name),
    h("td", { "data-h": headings[1] }, mirror.region),
    h("td", { "data-h": headings[2] }, version),
    h("td", { "data-h": headings[3] }, lag),
    h("td", describeProblem(mirror) ? h("b", state) : state)
  );
}

/** Lists the mirrors, those with problems first. */
export function mirrorSheet({ node: { mirrors = [] } }) {
  const upToDateCount = mirrors.filter((mirror) => mirror.health === "current").length;
  return (
    mirrors.length > 0 &&
    sheet(
      title,
      h(
        "span.muted",
        t(`共 ${mirrors.length} 个，其中 ${upToDateCount} 个数据及时`, `${upToDateCount} of ${mirrors.length} up to date`)
      ),
      scrollRegion(
        title,
        h(
          "table.stack",
          tableHeader(...headings),
          h(
            "tbody",
            [...mirrors.filter(describeProblem), ...mirrors.filter((mirror) => !describeProblem(mirror))].map(mirrorRow)
          )
        )
      )
    )
  );
}
