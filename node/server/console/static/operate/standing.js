// Describes the standing of a province.

import { provinceName } from "../lib/shell.js";
import { formatDayAndTime, formatDuration, t } from "../lib/text.js";

const indeterminateText = t(
  "数据恢复前，该省证照的核验结果为“无法判定”；已知被吊销的证照仍为“无效”。",
  "Its credentials are indeterminate until it recovers. Those that are known to be revoked remain invalid."
);

const contactCoordinatorText = t("请立即联系国家协调方。", "Contact the national coordinator immediately.");

const coordinatorDecisionText = t(
  "根据国家协调方的决定，该省证照均不能通过核验。",
  "This was decided by the national coordinator. None of the province's credentials is valid."
);

const standingStyles = {
  fresh: ["ok", t("同步正常", "fresh"), t("该省证照可正常核验。", "Its credentials can be checked.")],
  stale: ["open", t("数据过时", "stale"), indeterminateText],
  expired: [
    "no",
    t("数据已失效", "expired"),
    t(
      "即使核验方同意使用过时数据，该省证照的核验结果仍为“无法判定”。",
      "Its credentials are indeterminate, even for verifiers that accept stale data."
    ),
  ],
  unavailable: [
    "open",
    t("尚无数据", "no data"),
    t("收到该省数据前，该省证照的核验结果为“无法判定”。", "Its credentials are indeterminate until its data arrives."),
  ],
  suspended: ["open", t("已暂停", "suspended"), coordinatorDecisionText],
  withdrawn: ["no", t("已撤销登记", "withdrawn"), coordinatorDecisionText],
  equivocating: ["no", t("状态公告矛盾", "conflict"), contactCoordinatorText],
  diverged: ["no", t("日志分叉", "diverged"), t("请使用分叉前的备份还原。", "Restore a backup from before the fork.")],
};

const unknownStanding = [
  "open",
  t("状态未知", "unknown"),
  t("无法识别节点返回的状态，请刷新页面。", "The node reported a state that this page does not recognise. Reload the page."),
];

/** Describes when and why the local province was suspended or withdrawn. */
export function describeSuspension(province) {
  const since = formatDayAndTime(province.statusSince);
  let title = t(`本省已被暂停接入（${since} 起）`, `This province has been suspended since ${since}`);
  if (province.compromised) {
    title = t(
      `本省因密钥失窃已被暂停接入（${since} 起）`,
      `This province has been suspended since ${since} because its keys were compromised`
    );
  }

  if (province.status === "withdrawn") {
    title = t(`本省已撤销登记（${since} 起）`, `This province has been withdrawn since ${since}`);
  }

  const reason = province.statusReason
    ? t(`协调方说明的原因：${province.statusReason}。`, `The coordinator's reason: ${province.statusReason}. `)
    : "";
  return {
    title,
    text:
      reason +
      t(
        "本省证照均不能通过核验。本省不再接收外省数据，外省证照在本省的核验结果将为“无法判定”。",
        "None of this province's credentials is valid. It no longer receives data from other provinces, so their credentials will become indeterminate here."
      ),
  };
}

/** Describes a province's standing. */
export function describeStanding(province) {
  const [kind, label, text] =
    province.shrunk && province.standing === "fresh"
      ? ["open", t("清单条目缺失", "data shrank"), contactCoordinatorText]
      : standingStyles[province.standing] ?? unknownStanding;
  const title =
    provinceName(province.province) +
    t("：", ": ") +
    label +
    (province.standing === "stale" ? ` ${formatDuration(province.ageSeconds)}` : "");
  return { kind, label, text, title, href: `#province=${province.province}` };
}
