// The CRLs that the province fetches: a task, a link for the overview, and a screen with every
// address.

import { headline, redraw, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { formatDate, formatTime, t } from "../lib/text.js";
import { breadcrumb } from "./components.js";
import { callAPI } from "./data.js";

const title = t("证书吊销列表", "CRLs");

const healthLabels = {
  "not-loaded": t("从未获取成功", "never fetched"),
  "past-grace": t("已超过宽限期", "grace period expired"),
  stale: t("逾期未更新", "overdue"),
  failing: t("获取失败", "failing"),
  partial: t("内容不完整", "partly read"),
  waiting: t("等待首次获取", "waiting"),
  fresh: t("正常", "fresh"),
  unneeded: t("无需获取（证书已过期）", "not needed"),
};

const needsAttention = (partition) =>
  ["not-loaded", "past-grace", "stale", "partial", "failing"].includes(partition.health);
const formatDateTime = (time) => (time ? `${formatDate(time)} ${formatTime(time)}` : "—");

function summarize(partitions) {
  const failingCount = partitions.filter(needsAttention).length;
  return failingCount
    ? t(
      `${partitions.length} 份证书吊销列表中，${failingCount} 份获取异常`,
      `${failingCount} of ${partitions.length} CRLs cannot be fetched`
    )
    : t(`本省获取 ${partitions.length} 份证书吊销列表`, `CRLs fetched by this province: ${partitions.length}`);
}

/** Returns one task if any CRL has a problem. The node lists the worst first. */
export function crlTasks({ crls: { partitions } }) {
  if (!partitions.some(needsAttention)) {
    return [];
  }

  const urgent = ["not-loaded", "past-grace"].includes(partitions[0].health);
  const text = urgent
    ? t("相关证照的核验结果为“无法判定”。", "Credentials that depend on them are indeterminate.")
    : partitions[0].health === "partial"
      ? t(
          "可能遗漏增量吊销列表中的记录。请运行 hutong status crls 查看处理方法。",
          "Revocations in a delta CRL may be missed. Run hutong status crls to see how to fix this."
        )
      : t(
          "目前无法获知新吊销的证书。超过宽限期后，相关证照的核验结果将为“无法判定”。",
          "New revocations are not being received. After the grace period, the affected credentials become indeterminate."
        );
  return [{ title: summarize(partitions), text, urgent, href: "#crls" }];
}

/** Returns the overview's link to the screen, if the province fetches any CRLs. */
export function crlLink({ crls: { partitions } }) {
  const failingCount = partitions.filter(needsAttention).length;
  const problems = failingCount > 0 && t(`，${failingCount} 份获取异常`, `, ${failingCount} failing`);
  const total = t(`共 ${partitions.length} 份`, `${partitions.length} in all`);
  return partitions.length > 0 && h("a", { href: "#crls" }, total, problems);
}

const headings = [
  t("状态", "Health"),
  t("地址", "Address"),
  t("上次获取成功时间", "Last success"),
  t("下次更新时间", "Next update"),
];

const addressRow = (partition, endpoint) =>
  h(
    needsAttention(partition) ? "tr.open" : "tr",
    h("td.nowrap", healthLabels[partition.health]),
    h("td.address", endpoint.address, endpoint.error && h("p.muted", endpoint.error)),
    h("td", { "data-h": headings[2] }, endpoint.pending ? t("正在获取", "fetching") : formatDateTime(endpoint.lastSuccess)),
    h("td", { "data-h": headings[3] }, formatDateTime(partition.nextUpdate))
  );

export function crlScreen(refresh) {
  const element = h("div.page.parts");
  let errorNotice;
  const fetchButton = h("button.button", { type: "button", "data-key": "fetch" }, t("立即获取", "Fetch now"));
  fetchButton.addEventListener("click", async () => {
    errorNotice = await callAPI("crls/fetch", { method: "POST" }).then(
      () => null,
      (error) => notice("no", error.message)
    );
    refresh();
  });

  function update({ crls: { leader, partitions } }) {
    redraw(
      element,
      breadcrumb(),
      headline(
        partitions.some(needsAttention) ? "open" : "ok",
        summarize(partitions),
        leader
          ? t(`证书吊销列表由主节点 ${leader} 统一获取。`, `CRLs are fetched by the leader, ${leader}.`)
          : t("主节点无响应，获取结果未知。", "The leader is not responding, so the results are unknown.")
      ),
      errorNotice,
      sheet(
        title,
        fetchButton,
        scrollRegion(
          title,
          h(
            "table.stack",
            tableHeader(...headings),
            h(
              "tbody",
              partitions.flatMap((partition) => partition.addresses.map((endpoint) => addressRow(partition, endpoint)))
            )
          )
        )
      )
    );
  }

  return { element, update };
}
