// The labels and messages that the officer's screens use for statuses, credentials and errors.

import { formatDate, formatTime, t, toBeijingTime } from "../lib/text.js";

const defineStatus = (zh, verb, state, overrides) => ({ verb: t(zh, verb), state, icon: "no", ...overrides });

/** The statuses of docs/spec.md. verdictReason is the reason that a verdict gives. */
export const statuses = {
  valid: defineStatus("恢复有效", "Reinstate", t("有效", "Valid"), { icon: "ok" }),
  suspended: defineStatus("暂扣", "Suspend", t("已暂扣", "Suspended"), {
    hint: t("可以解除", "Can be lifted later"),
    verdictReason: t("证照已被暂扣", "The credential is suspended."),
  }),
  revoked: defineStatus("吊销", "Revoke", t("已吊销", "Revoked"), {
    final: true,
    hint: t("因违法被处罚，不能恢复", "Imposed as a penalty; cannot be undone"),
    verdictReason: t("证照已被吊销", "The credential has been revoked."),
  }),
  cancelled: defineStatus("注销", "Cancel", t("已注销", "Cancelled"), {
    final: true,
    hint: t("本人申请、死亡或期满，不能恢复", "At the holder's request, or on death or expiry; cannot be undone"),
    verdictReason: t("证照已注销", "The credential has been cancelled."),
  }),
  rescinded: defineStatus("撤销", "Rescind", t("已撤销", "Rescinded"), {
    final: true,
    hint: t("不应签发而签发，不能恢复", "Should never have been issued; cannot be undone"),
    verdictReason: t("证照已被撤销", "The credential has been rescinded."),
  }),
  lapsed: defineStatus("失效", "Lapse", t("已失效", "Lapsed"), { final: true }),
  superseded: defineStatus("变更", "Supersede", t("已变更", "Superseded"), {
    final: true,
    hint: t("由新证照取代，不能恢复", "Replaced by a new credential; cannot be undone"),
    verdictReason: t("证照已变更或延续，由新证照取代", "The credential has been replaced by a newer one."),
  }),
  transferred: defineStatus("转出", "Transfer", t("已转出", "Transferred"), { icon: "open" }),
  "not-active": defineStatus("未激活", "Deactivate", t("未激活", "Not active")),
  other: defineStatus("其他", "Other", t("其他状态", "Other status"), { icon: "open" }),
};

// These statuses never appear in events, so they are not enumerable.
Object.defineProperty(statuses, "expired", { value: { icon: "no", state: t("已过期", "Expired") } });
Object.defineProperty(statuses, "in-doubt", { value: { icon: "open", state: t("状态存疑", "In doubt") } });

/**
 * Returns the labels for a status reported by a node. An unknown status is never shown as valid.
 */
export const statusInfo = (name) =>
  statuses[name] ?? { icon: "open", verb: name, state: t("状态不明", "Unknown status") };

/** Returns the status that results from the event in force. currentEvent may be undefined. */
export const statusFromEvent = (currentEvent) =>
  currentEvent?.void ? "in-doubt" : currentEvent?.event.status ?? "valid";

/** The labels for superseding a sealed file without a successor. */
export const withdrawCopyLabels = {
  verb: t("仅作废这份文件", "Withdraw only this copy"),
  hint: t(
    "如印错的文件；证照本身不受影响，不能恢复",
    "For example, a misprint. The licence itself is not affected. This cannot be undone."
  ),
};

/** The verb of an affirmation. */
export const affirmVerb = t("确认签发", "Affirm");

/** Reports whether an event states that the authority has issued something. */
export const isAffirmation = (event) => event.kind === "affirmation" || event.kind === "issuance";

/** Reports whether an event only says that a licence exists. Its effective time is not a real one. */
export const isListing = ({ kind = "credential", status, effective, corrects, sourceStatusCode }) =>
  kind === "credential" &&
  status === "valid" &&
  effective === "1970-01-02T00:00:00Z" &&
  !corrects &&
  sourceStatusCode !== "of-file";

/** Reports whether an event's effective time is only a marker, as in a listing, and not a real time. */
export const hasMarkerTime = ({ effective }) => effective?.startsWith("1970-");

// Why a connector has made a licence indeterminate, by the mark in its source status code.
const markLabels = {
  unconfirmed: t("大批量变更等待确认", "a mass change waits for confirmation"),
  missing: t("数据表中没有该证照的行", "the table has no row for the licence"),
  "by-person": t("经办人的决定优先于该行", "an officer's decision overrides the row"),
  future: t("该行的生效时间在将来", "the row takes effect in the future"),
  "unknown-status": t("该行的状态为空或无法识别", "the row's status is empty or an unknown word"),
  "bad-time": t("该行的日期缺失或无法识别", "a date in the row is missing or unreadable"),
  malformed: t("该行的日期或其他单元格无法识别", "the row has an unreadable date or another unreadable cell"),
  twice: t("两行数据相互矛盾", "two rows contradict each other"),
  "other-authority": t("该行指向其他机关的证照", "the row names a licence of a different authority"),
  "no-licence": t("该行无法对应到证照", "the row does not identify a licence"),
  "bad-digest": t("该行的摘要无效", "the row's digest is invalid"),
  "file-is-url": t("该行填的是网址而不是文件", "the row has a URL instead of a file"),
  "unreadable-file": t("该行的文件无法读取，或其印章未登记", "the row's file is unreadable, or its seal is not enrolled"),
};

/** Returns the words for a connector's mark on an event, or undefined. */
export function describeMark({ status, sourceStatusCode = "" }) {
  const label = markLabels[/^sync(?:@[^:]*)?:(.*)$/.exec(sourceStatusCode)?.[1]];
  return status === "other" && label ? t("连接器：", "connector: ") + label : undefined;
}

/** Returns what an event does. */
export function verbOf(event) {
  if (isListing(event)) {
    return t("登记证照", "List the licence");
  }

  const prefix = event.corrects ? t("更正为", "Correction: ") : "";
  return isAffirmation(event) ? affirmVerb : prefix + statusInfo(event.status).verb;
}

/** Returns the last digits of a subject, for a credential that the page has not been given. */
export const abbreviateDigest = (subject) => `…${subject.slice(-8, -4)} ${subject.slice(-4)}`;

/** Formats a count: "1,204". */
export const formatCount = (n) => n.toLocaleString("en");

/** Counts the files in an array: "14 files". */
export const formatFileCount = ({ length }) =>
  t(`${formatCount(length)} 份文件`, length === 1 ? "1 file" : `${formatCount(length)} files`);

/** The expiry date of a permanent licence: statuslog.NoExpiry. */
export const permanentExpiry = "9999-12-31T23:59:59Z";

/** Reports whether an expiry date, which may be absent, is in the past. */
export const hasPassed = (expires) => Date.parse(expires) < Date.now();

/** Reports whether an expiry date, which may be absent, is over a century away: statement.IsImplausibleExpiry. */
export const isImplausible = (expires) =>
  expires !== permanentExpiry && Date.parse(expires) > Date.now() + 36525 * 86_400_000;

/** Describes an expiry date: "until 22 Nov 2031". */
export const expiryText = (expires) =>
  expires === permanentExpiry ? t("长期有效", "permanent") : t("有效期至 ", "until ") + formatDate(expires);

/** Formats a day in Beijing as an officer would type it: "2031-11-22", "never", or "" without a time. */
export function formatISODate(time) {
  if (time === permanentExpiry) {
    return t("长期", "never");
  }

  return time ? toBeijingTime(time).toJSON().slice(0, 10) : "";
}

/** Describes the status that the log and a credential's own date give it. This is not a verdict. */
export function describeLoggedStatus({ ranges, fileStatus, fileExpires, status, currentEvent }) {
  const name = ranges ? fileStatus : status;
  if (!name) {
    return t("尚未确认", "Not affirmed");
  }

  if (name !== "valid") {
    return statusInfo(name).state;
  }

  if (hasPassed(fileExpires) || hasPassed(currentEvent?.event.expires)) {
    return statuses.expired.state;
  }

  return currentEvent ? statuses.valid.state : t("尚未确认", "Not affirmed");
}

/** Formats a time with its full date. */
export const formatDateTime = (time) => `${formatDate(time)} ${formatTime(time)}`;

/** Returns the statement that an event makes, as lines. label names its credential. */
export function statementLines(event, label) {
  const effectiveText = event.effective
    ? t(` ${formatDateTime(event.effective)} `, formatDateTime(event.effective))
    : t("声明时", "the time of this statement");
  const number = abbreviateDigest(event.subject);
  const subjectText = label ?? t(`证照（状态索引 ${number}）`, `The credential (number ${number})`);
  const correctionPrefix = event.corrects ? "corrected to " : "";
  const state = isAffirmation(event) ? "affirmed" : statusInfo(event.status).state.toLowerCase();
  return [
    t(
      `${subjectText}自${effectiveText}起${verbOf(event)}。`,
      `${subjectText} is ${correctionPrefix}${state} from ${effectiveText}.`
    ),
    event.successor &&
      t(
        `新证照的状态索引为 ${abbreviateDigest(event.successor.subject)}。`,
        `It is replaced by credential number ${abbreviateDigest(event.successor.subject)}.`
      ),
    event.reason && t(`原因：${event.reason}。`, `Reason: ${event.reason}.`),
  ].filter(Boolean);
}

/** The reasons that may be published, as in statement.Reasons, each with its meaning in English. */
export const reasonTerms = [
  ["违法", "breach of the law"],
  ["查验", "under inspection"],
  ["材料虚假", "false documents"],
  ["整改完成", "faults remedied"],
  ["停业", "business closed"],
  ["迁出", "moved away"],
  ["申请注销", "at the holder's request"],
  ["到期", "term ended"],
  ["换证", "replaced"],
  ["遗失", "lost"],
  ["误操作", "entered by mistake"],
  ["机构合并", "authority merged"],
  ["机构撤销", "authority dissolved"],
  ["行政区划调整", "districts redrawn"],
  ["密钥失窃", "key stolen"],
  ["已更换密钥", "key replaced"],
  ["证书被吊销", "certificate revoked"],
  ["安全检查", "security check"],
  ["安全事件", "security incident"],
  ["演练", "drill"],
  ["其他", "other"],
];

// Shown when the history has changed since the officer loaded it.
const conflictMessage = t(
  "另一位经办人已作出决定，您的本次操作未予记录。请返回查看最新状态。",
  "Another officer has just made a change, so yours was not recorded. Go back and review the new status."
);

const problemMessages = {
  conflict: conflictMessage,
  "key-reused": conflictMessage,
  "same-officer": t("不能复核自己提请的事项。", "You cannot approve your own proposal."),
  "approval-required": t(
    "此项变更须经另一位经办人复核（如当日变更数量已达上限）。请刷新本页后提请复核。",
    "This change requires a second officer's approval, for example because many changes were made today. Reload this page and request approval."
  ),
  "no-subject-key": t(
    "本省不按证照标识或文件记录状态。请扫码。",
    "This province does not record statuses by identifier or file. Scan the code instead."
  ),
  "unknown-key": t("本省平台不能代本机关签名。", "The province cannot sign on behalf of this authority."),
};

/** Thrown when a listed file no longer has the bytes that the node examined. */
export class FileChangedError extends Error {}

/**
 * Explains an APIError or a FileChangedError. Any other error is a bug in the page and is rethrown.
 */
export function explainError(error) {
  if (error instanceof FileChangedError) {
    return t(
      "这份文件在列入清单后被改动、移动或删除了。请重新拖入。",
      "The file was changed, moved or deleted after it was listed. Drop it again."
    );
  }

  if (error.status === undefined) {
    throw error;
  }

  if (error.status === 0) {
    return t("节点没有响应。", "The node did not respond.");
  }

  return problemMessages[error.problem.code] ?? t("节点拒绝了请求：", "The node rejected the request: ") + error.message;
}
