// The Progress screen: which provinces have confirmed a position of the status log. That alone
// does not show that a change has an effect, so only a verdict lets it name the result.

import { button, h, notice } from "../lib/dom.js";
import { pause, sheet } from "../lib/parts.js";
import { provinceGrid } from "../lib/provinces.js";
import { node, provinceName } from "../lib/shell.js";
import { clock, date, duration, t } from "../lib/text.js";
import { reachNotice, wasNeverAffirmed } from "./statement.js";
import { counterView, hasStatus, lookUp } from "./lookup.js";
import { ask, profile, transient } from "./requests.js";
import { crumb, state } from "./screen.js";
import { count, sentence, statusOf } from "./words.js";

/**
 * Follows a position until every province has it. All of about is optional: credential; event and
 * its index in the batch; overruled, the number of events without effect; warnings, the node's texts;
 * remarks, elements to show.
 */
export async function progressScreen({ show, signal }, position, about = {}) {
  history.replaceState(history.state, "", `#progress=${position}`);
  let progress = null;
  let after; // the credential as it is after the change
  for (let wait = 250, shown; !signal.aborted; wait = Math.min(1.5 * wait, 5000)) {
    let silent = false;
    try {
      progress = await ask(`status-progress/${position}`);
      after ??= about.credential && (await lookUp(about.credential.query));
    } catch (error) {
      silent = transient(error);
      if (!silent && error.status !== 404) {
        throw error;
      }
    }

    const seen = JSON.stringify([progress, silent]);
    if (seen !== shown) {
      show(
        crumb(about.credential),
        silent && notice("open", t("节点没有应答，正在重试。", "The node is not responding. Retrying…")),
        progress
          ? describe(progress, after, about)
          : state(
              "open",
              t("还没有查到记录", "No record yet"),
              t("查到后这里会显示各省的情况。", "Delivery to each province will be shown once the record is available.")
            )
      );
    }

    shown = seen;
    if (!silent && progress?.provinces.every((p) => p.confirmed)) {
      return;
    }

    await pause(wait);
  }
}

const delay = (ms) => (ms < 60_000 ? (Math.ceil(ms / 100) / 10).toFixed(1) + t(" 秒", " s") : duration(ms / 1000));

// inForce is the word for the status, if the verdict shows it.
function headline(provinces, missing, inForce) {
  const all = provinces.length + 1;
  const done = all - missing.length;
  if (!inForce) {
    return done < all
      ? t(`已记录，${all} 省中 ${done} 省已收到`, `Recorded; received by ${done} of ${all} provinces`)
      : t("已记录，各省均已收到", "Recorded, and received by every province");
  }

  if (done < all) {
    return t(`${all} 省中 ${done} 省${inForce}`, `${inForce} in ${done} of ${all} provinces`);
  }

  const slowest = Math.max(0, ...provinces.map((p) => p.withinMillis));
  const time = slowest > 0 && slowest < 60_000 ? t(`，用时不到 ${delay(slowest)}`, ` within ${delay(slowest)}`) : "";
  return t(`全国${inForce}`, `${inForce} nationwide`) + time;
}

function describe({ position, recorded, provinces }, after, about) {
  const { credential, event, index, overruled, warnings = [], remarks } = about;
  const inForce = after && hasStatus(after, event.status);
  const differs = after && (after.verdict ? !inForce : after.status !== event.status);
  const missing = provinces.filter((p) => !p.confirmed).map((p) => provinceName(p.province));
  const [at, number] = [
    `${date(recorded)} ${clock(recorded, true)}`,
    index === undefined ? position : `${position}/${index}`,
  ];
  const tile = (code) => {
    if (code === node.state?.province) {
      return { kind: "own", note: t("本省", "local") };
    }

    const p = provinces.find((p) => p.province === code);
    return (
      p && (p.confirmed ? { note: delay(p.withinMillis) } : { kind: "stale", sign: "open", note: t("等待中", "waiting") })
    );
  };

  // The holder may have another copy than a file that was never affirmed.
  const missesCopies = after && wasNeverAffirmed(after);
  const needsAttention = differs || overruled > 0 || missesCopies;
  const result = inForce && !missesCopies && statusOf(event.status).state;
  const calmSign = result ? "ok" : "paper";

  // The node's warning about a file says what the notice would say.
  const nodeHasWarned = after?.ranges && warnings.length > 0;
  return [
    state(
      needsAttention ? "open" : calmSign,
      headline(provinces, missing, result),
      t(`${at} 由本省集群记录，记录号 ${number}。`, `Recorded by this province on ${at}, with record number ${number}.`),
      button(t("打印声明回执", "Print the receipt"), () => print())
    ),
    event &&
      h(
        "p.lead",
        profile.name,
        t("：", ": "),
        sentence({ ...event, effective: event.effective ?? recorded }, credential?.label).join(t("", " "))
      ),
    overruled > 0 &&
      notice(
        "open",
        t(
          `${count(overruled)} 条没有改变状态：证照另有吊销、注销等记录，只能更正。`,
          `${count(overruled)} of the events had no effect, because the credential has a final status that only a correction can change.`
        )
      ),
    differs &&
      notice("open", t("窗口现在核验的结果与这条声明不同。", "The current result at a counter does not match this statement.")),
    warnings.map((text) => notice("open", text)),
    after && !nodeHasWarned && reachNotice([after], event),
    after && counterView(after),
    remarks,
    sheet(
      t("各省接收情况", "Provinces"),
      t("数字是从记录到收到最多用了多久", "Maximum delivery time"),
      provinceGrid(tile, provinces.map((p) => p.province))
    ),
    missing.length > 0 &&
      notice(
        "open",
        h("strong", t(`${missing.join("、")}还没有确认收到。`, `Not confirmed yet by ${missing.join(", ")}. `)),
        t(
          "恢复连接后会自动收到，不用再操作。在此之前那里仍按原状态核验；数据滞后以后显示“无法判定”。",
          "The change will be delivered automatically once the connection is restored. Until then, checks there use the previous status, and show “Indeterminate” once the data is stale."
        )
      ),
  ];
}
