// The CRLs that the province fetches: a task, a sheet of the overview, and a screen with every
// address.

import { headline, redraw, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { formatDate, formatTime, t } from "../lib/text.js";
import { breadcrumb } from "./components.js";
import { callAPI } from "./data.js";

const title = t("证书吊销列表", "CRLs");

const healthLabels = {
  "not-loaded": t("从未取得", "never fetched"),
  "past-grace": t("已过宽限期", "grace period expired"),
  stale: t("已逾期", "overdue"),
  failing: t("获取失败", "failing"),
  partial: t("未读全", "partly read"),
  waiting: t("等待首次获取", "waiting"),
  fresh: t("及时", "fresh"),
  unneeded: t("证书已过期", "not needed"),
};

const needsAttention = (partition) =>
  ["not-loaded", "past-grace", "stale", "partial", "failing"].includes(partition.health);
const formatDateTime = (time) => (time ? `${formatDate(time)} ${formatTime(time)}` : "—");

function summarize(partitions) {
  const failingCount = partitions.filter(needsAttention).length;
  return failingCount
    ? t(
      `${partitions.length} 份吊销列表中有 ${failingCount} 份获取不到`,
      `${failingCount} of ${partitions.length} CRLs cannot be fetched`
    )
    : t(`本省获取 ${partitions.length} 份吊销列表`, `CRLs fetched by this province: ${partitions.length}`);
}

/** Returns one task if any CRL has a problem. The node lists the worst first. */
export function crlTasks({ crls: { partitions } }) {
  if (!partitions.some(needsAttention)) {
    return [];
  }

  const urgent = ["not-loaded", "past-grace"].includes(partitions[0].health);
  const text = urgent
    ? t("依赖它们的证照“无法判定”。", "Credentials that depend on them are indeterminate.")
    : partitions[0].health === "partial"
      ? t(
          "增量吊销列表中的吊销可能遗漏。处理办法见 hutong status crls。",
          "Revocations in a delta CRL may be missed. Run hutong status crls to see how to fix this."
        )
      : t(
          "新的吊销不会生效；宽限期过后证照“无法判定”。",
          "New revocations are not being received. After the grace period, the affected credentials become indeterminate."
        );
  return [{ title: summarize(partitions), text, urgent, href: "#crls" }];
}

export const crlSheet = ({ crls: { partitions } }) =>
  partitions.length > 0 &&
  sheet(title, h("a", { href: "#crls" }, t("查看各地址", "See addresses")), h("p", summarize(partitions)));

const addressRow = (partition, endpoint) =>
  h(
    "tr",
    h("td", healthLabels[partition.health]),
    h("td", endpoint.address, endpoint.error && h("p.muted", endpoint.error)),
    h("td", endpoint.pending ? t("正在获取", "fetching") : formatDateTime(endpoint.lastSuccess)),
    h("td", formatDateTime(partition.nextUpdate))
  );

export function crlScreen(refresh) {
  const element = h("div.page");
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
          ? t(`由领导节点 ${leader} 获取。`, `CRLs are fetched by the leader, ${leader}.`)
          : t("领导节点没有响应，获取结果不明。", "The leader is not responding, so the results are unknown.")
      ),
      errorNotice,
      sheet(
        title,
        fetchButton,
        scrollRegion(
          title,
          h(
            "table",
            tableHeader(
              t("状态", "Health"),
              t("地址", "Address"),
              t("上次成功", "Last success"),
              t("下次更新", "Next update")
            ),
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
