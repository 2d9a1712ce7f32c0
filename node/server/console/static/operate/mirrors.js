// The table of the province's mirrors. The tasks say which of them need attention.

import { muted, sheet, stackTable } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { formatDate, formatDuration, t } from "../lib/text.js";

const headings = [
  t("名称", "Name"),
  t("地区", "Region"),
  t("版本", "Version"),
  t("证书有效期至", "Certificate expires"),
  t("同步滞后", "Lag"),
  t("数据状态", "Data"),
];

const healthLabels = {
  current: t("同步正常", "up to date"),
  behind: t("数据落后", "behind"),
  silent: t("已停止上报", "no longer reporting"),
  "never-reported": t("从未上报", "never reported"),
};

function describeCertificate(certificate) {
  if (!certificate) {
    return t("未知", "unknown");
  }

  return certificate.notAfter ? formatDate(certificate.notAfter) : "—";
}

function mirrorCells({ name, region, release, formatVersion, certificate, lagSeconds, health }) {
  const isReporting = health === "current" || health === "behind";
  const healthLabel = healthLabels[health] ?? health;
  return [
    name,
    region,
    release ? t(`${release}，格式版本 ${formatVersion}`, `${release}, format ${formatVersion}`) : "—",
    describeCertificate(certificate),
    isReporting ? formatDuration(lagSeconds) : "—",
    health === "current" ? healthLabel : h("b", healthLabel),
  ];
}

/** Lists the mirrors, with those that are up to date last. */
export function mirrorSheet({ node: { mirrors = [] } }) {
  const current = mirrors.filter((mirror) => mirror.health === "current");
  const others = mirrors.filter((mirror) => mirror.health !== "current");
  return (
    mirrors.length > 0 &&
    sheet(
      t("镜像节点", "Mirrors"),
      muted(t(`共 ${mirrors.length} 个，其中 ${current.length} 个同步正常`, `${current.length} of ${mirrors.length} up to date`)),
      stackTable(headings, [...others, ...current].map(mirrorCells))
    )
  );
}
