// Describes the standing of a province.

import { provinceName } from "../lib/shell.js";
import { formatDayAndTime, formatDuration, t } from "../lib/text.js";

const indeterminateText = t(
  "恢复之前，核验该省证照的结果是“无法判定”；已知吊销的仍为“无效”。",
  "Its credentials are indeterminate until it recovers. Those that are known to be revoked remain invalid."
);

const contactCoordinatorText = t("请立即联系国家协调方。", "Contact the national coordinator immediately.");

const coordinatorDecisionText = t(
  "这是国家协调方的决定。该省证照均不会被判为有效。",
  "This was decided by the national coordinator. None of the province's credentials is valid."
);

const standingStyles = {
  fresh: ["ok", t("数据及时", "fresh"), t("该省证照可以正常核验。", "Its credentials can be checked.")],
  stale: ["open", t("数据滞后", "stale"), indeterminateText],
  expired: [
    "no",
    t("数据过期", "expired"),
    t("核验方即使同意接受旧数据也无法判定。", "Its credentials are indeterminate, even for verifiers that accept stale data."),
  ],
  unavailable: [
    "open",
    t("从未收到", "no data"),
    t("收到该省数据之前，其证照“无法判定”。", "Its credentials are indeterminate until its data arrives."),
  ],
  suspended: ["open", t("已暂停", "suspended"), coordinatorDecisionText],
  withdrawn: ["no", t("已退出", "withdrawn"), coordinatorDecisionText],
  equivocating: ["no", t("声明矛盾", "conflict"), contactCoordinatorText],
  diverged: ["no", t("日志分叉", "diverged"), t("请还原分叉之前的备份。", "Restore a backup from before the fork.")],
};

const unknownStanding = [
  "open",
  t("状态不明", "unknown"),
  t("本页不认识节点报告的状态。请刷新本页。", "The node reported a state that this page does not recognise. Reload the page."),
];

/** Describes when and why the local province was suspended or withdrawn. */
export function describeSuspension(province) {
  const since = formatDayAndTime(province.statusSince);
  let title = t(`本省已被暂停（${since} 起）`, `This province has been suspended since ${since}`);
  if (province.compromised) {
    title = t(
      `本省因密钥被盗已被暂停（${since} 起）`,
      `This province has been suspended since ${since} because its keys were compromised`
    );
  }

  if (province.status === "withdrawn") {
    title = t(`本省已退出（${since} 起）`, `This province has been withdrawn since ${since}`);
  }

  const reason = province.statusReason
    ? t(`协调方说明的原因：${province.statusReason}。`, `The coordinator's reason: ${province.statusReason}. `)
    : "";
  return {
    title,
    text:
      reason +
      t(
        "本省证照均不会被判为有效。本省收不到外省数据，外省证照在本省将“无法判定”。",
        "None of this province's credentials is valid. It no longer receives data from other provinces, so their credentials will become indeterminate here."
      ),
  };
}

/**
 * Describes a province's standing. needsCoordinator means that only the coordinator can resolve the
 * problem, and isDataLate means that the province's data is not arriving.
 */
export function describeStanding(province) {
  const [kind, label, text] =
    province.shrunk && province.standing === "fresh"
      ? ["open", t("数据缩减", "data shrank"), contactCoordinatorText]
      : standingStyles[province.standing] ?? unknownStanding;
  const title =
    provinceName(province.province) +
    t("：", ": ") +
    label +
    (province.standing === "stale" ? ` ${formatDuration(province.ageSeconds)}` : "");
  const isDataLate = ["stale", "expired", "unavailable"].includes(province.standing);
  const isExcluded = ["suspended", "withdrawn"].includes(province.standing);
  const needsCoordinator = !isExcluded && (Boolean(province.shrunk) || province.standing === "equivocating");
  return { kind, label, text, title, isDataLate, needsCoordinator, href: `#province=${province.province}` };
}
