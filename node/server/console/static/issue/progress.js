// The Progress screen: which provinces have confirmed a position of the status log. That alone does
// not show that a change has an effect, so the screen states the result only if a verdict confirms
// it.

import { sheet, sleep } from "../lib/components.js";
import { button, h, notice } from "../lib/dom.js";
import { provinceGrid } from "../lib/provinces.js";
import { node, provinceName } from "../lib/shell.js";
import { formatDate, formatDuration, formatTime, t } from "../lib/text.js";
import { formatCount, statementLines, statusInfo } from "./labels.js";
import { counterView, hasStatus, lookUp } from "./lookup.js";
import { callAPI, isTransient, profile } from "./requests.js";
import { breadcrumb, screenHeader } from "./screen.js";
import { scopeNotice, wasNeverAffirmed } from "./statement.js";

/**
 * Polls a log position until every province has it. All fields of context are optional: credential;
 * event and its index in the batch; overruled, the number of events without effect; warnings, the
 * node's texts; remarks, elements to show; summary, a text that says what was changed and by whom.
 */
export async function progressScreen({ show, signal }, position, context = {}) {
  history.replaceState(history.state, "", `#progress=${position}`);
  let progress = null;
  let updatedCredential; // the credential as it is after the change
  for (let delayMs = 250, renderedJSON; !signal.aborted; delayMs = Math.min(1.5 * delayMs, 5000)) {
    let isUnreachable = false;
    try {
      progress = await callAPI(`status-progress/${position}`);
      updatedCredential ??= context.credential && (await lookUp(context.credential.query));
    } catch (error) {
      isUnreachable = isTransient(error);
      if (!isUnreachable && error.status !== 404) {
        throw error;
      }
    }

    const newJSON = JSON.stringify([progress, isUnreachable]);
    if (newJSON !== renderedJSON) {
      show(
        breadcrumb(context.credential),
        isUnreachable && notice("open", t("节点没有响应，正在重试。", "The node is not responding. Retrying…")),
        progress
          ? renderProgress(progress, updatedCredential, context)
          : screenHeader(
              "open",
              t("暂未查到记录", "No record yet"),
              t("查到记录后，将显示各省的接收情况。", "Delivery to each province will be shown once the record is available.")
            )
      );
    }

    renderedJSON = newJSON;
    if (!isUnreachable && progress?.provinces.every((p) => p.confirmed)) {
      return;
    }

    await sleep(delayMs);
  }
}

const formatDelay = (ms) =>
  ms < 60_000 ? (Math.ceil(ms / 100) / 10).toFixed(1) + t(" 秒", " s") : formatDuration(ms / 1000);

// statusLabel is set only if the verdict confirms the new status.
function headline(provinces, unconfirmedProvinces, statusLabel) {
  const totalCount = provinces.length + 1;
  const confirmedCount = totalCount - unconfirmedProvinces.length;
  if (!statusLabel) {
    return confirmedCount < totalCount
      ? t(
        `已记录，${totalCount} 省中 ${confirmedCount} 省已收到`,
        `Recorded; received by ${confirmedCount} of ${totalCount} provinces`
      )
      : t("已记录，各省均已收到", "Recorded, and received by every province");
  }

  if (confirmedCount < totalCount) {
    return t(
      `${totalCount} 省中 ${confirmedCount} 省${statusLabel}`,
      `${statusLabel} in ${confirmedCount} of ${totalCount} provinces`
    );
  }

  const maxDelayMs = Math.max(0, ...provinces.map((p) => p.withinMillis));
  const delayText = maxDelayMs > 0 && maxDelayMs < 60_000
    ? t(`，用时不到 ${formatDelay(maxDelayMs)}`, ` within ${formatDelay(maxDelayMs)}`)
    : "";
  return t(`全国${statusLabel}`, `${statusLabel} nationwide`) + delayText;
}

function renderProgress({ position, recorded, provinces }, updatedCredential, context) {
  const { credential, event, index, overruled, warnings = [], remarks, summary } = context;
  const isInForce = updatedCredential && hasStatus(updatedCredential, event.status);
  const resultDiffers =
    updatedCredential && (updatedCredential.verdict ? !isInForce : updatedCredential.status !== event.status);
  const unconfirmedProvinces = provinces.filter((p) => !p.confirmed).map((p) => provinceName(p.province));
  const recordedAt = `${formatDate(recorded)} ${formatTime(recorded, true)}`;
  const recordNumber = index === undefined ? position : `${position}/${index}`;
  const recordNumberText = t(`记录号：${recordNumber}`, `Record number: ${recordNumber}`);
  const describeTile = (code) => {
    if (code === node.state?.province) {
      return { kind: "own", note: t("本省", "local") };
    }

    const p = provinces.find((p) => p.province === code);
    return (
      p &&
      (p.confirmed ? { note: formatDelay(p.withinMillis) } : { kind: "stale", icon: "open", note: t("等待中", "waiting") })
    );
  };

  // If a file was never affirmed, the holder may have a different copy.
  const mayMissCopies = updatedCredential && wasNeverAffirmed(updatedCredential);
  const needsAttention = resultDiffers || overruled > 0 || mayMissCopies;
  const statusLabel = isInForce && !mayMissCopies && statusInfo(event.status).state;
  const normalIcon = statusLabel ? "ok" : "paper";

  // The node's warning about a file says what the notice would say.
  const nodeHasWarned = updatedCredential?.ranges && warnings.length > 0;
  return [
    screenHeader(
      needsAttention ? "open" : normalIcon,
      headline(provinces, unconfirmedProvinces, statusLabel),
      t(`${recordedAt} 由本省集群记录。`, `Recorded by this province on ${recordedAt}.`),
      button(t("打印声明回执", "Print the receipt"), () => print())
    ),
    summary && h("p.lead", summary),
    event &&
      h(
        "p.lead",
        profile.name,
        t("：", ": "),
        statementLines({ ...event, effective: event.effective ?? recorded }, credential?.label).join(t("", " "))
      ),
    overruled > 0 &&
      notice(
        "open",
        t(
          `${formatCount(overruled)} 条未改变状态：证照另有吊销、注销等记录，只能更正。`,
          `${formatCount(overruled)} of the events had no effect, because the credential has a final status that only a correction can change.`
        )
      ),
    resultDiffers &&
      notice("open", t("当前窗口核验结果与本次声明不一致。", "The current result at a counter does not match this statement.")),
    warnings.map((text) => notice("open", text)),
    updatedCredential && !nodeHasWarned && scopeNotice([updatedCredential], event),
    updatedCredential && counterView(updatedCredential),
    remarks,
    sheet(
      t("各省接收情况", "Provinces"),
      t("所示时间为送达各省的最长用时", "Maximum delivery time"),
      provinceGrid(describeTile, provinces.map((p) => p.province))
    ),
    unconfirmedProvinces.length > 0 &&
      notice(
        "open",
        h(
          "strong",
          t(`${unconfirmedProvinces.join("、")}尚未确认收到。`, `Not confirmed yet by ${unconfirmedProvinces.join(", ")}. `)
        ),
        t(
          "连接恢复后将自动送达，无需重复操作。送达前，这些省份仍按原状态核验；数据过时后显示“无法判定”。",
          "The change will be delivered automatically once the connection is restored. Until then, checks there use the previous status, and show “Indeterminate” once the data is stale."
        )
      ),
    h("details.noprint", h("summary", t("详细信息", "Details")), h("p", recordNumberText)),
    h("p.printonly", recordNumberText),
  ];
}
