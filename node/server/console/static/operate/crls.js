// The CRLs that the province fetches, with every address.

import { createPanel, headline, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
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

/** Creates a table with a row for each address of the partitions. */
export function crlTable(partitions) {
  const rows = partitions.flatMap((partition) => partition.addresses.map((address) => addressRow(partition, address)));
  return scrollRegion(title, h("table.stack", tableHeader(...headings), h("tbody", rows)));
}

export function crlScreen(refresh) {
  let fetchError;
  const fetchButton = h("button.button", { type: "button", "data-key": "fetch" }, t("立即获取", "Fetch now"));
  fetchButton.addEventListener("click", async () => {
    fetchError = await callAPI("crls/fetch", { method: "POST" }).then(
      () => null,
      (error) => error.message
    );
    refresh();
  });

  function render({ leader, partitions, uncheckedAnchors }) {
    const isComplete = leader && !uncheckedAnchors;
    return [
      headline(
        isComplete && !partitions.some(needsAttention) ? "ok" : "open",
        summarize(partitions),
        leader
          ? t(`证书吊销列表由主节点 ${leader} 统一获取。`, `CRLs are fetched by the leader, ${leader}.`)
          : t("主节点无响应，获取结果未知。", "The leader is not responding, so the results are unknown.")
      ),
      uncheckedAnchors > 0 &&
        notice("open", t(`${uncheckedAnchors} 个信任锚的吊销列表未获取。`, `Anchors whose CRL is not fetched: ${uncheckedAnchors}.`)),
      fetchError && notice("no", fetchError),
      sheet(title, fetchButton, crlTable(partitions)),
    ];
  }

  // The response names every anchor, so only this screen loads it.
  const fetchState = async () => ({ ...(await callAPI("crls")), fetchError });
  const panel = createPanel(t("证书吊销列表", "the CRLs"), fetchState, render);
  return { element: h("div.page.parts", breadcrumb(), panel.element), update: panel.load };
}
