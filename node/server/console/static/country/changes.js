// What the members have changed in their trust lists, and what looks wrong.

import { count, headline, sheet } from "../lib/dashboard.js";
import { h, notice, sign } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { t, when } from "../lib/text.js";
import { historySheet } from "./history.js";
import { get, memberLink, muted, nothing, part, say } from "./parts.js";

const rollbackPoint = (before) =>
  before &&
  h(
    "details",
    h("summary", t("如果这是盗用密钥的人做的", "If this change was made with a stolen key")),
    h(
      "p",
      t(
        `把该成员的数据退回到 ${when(before.issued)} 的声明，此后的全部作废。在 hutong national compromised 后加上：`,
        `Roll back to the head that the member signed at this time: ${when(before.issued)}. All later data is discarded. To do so, pass this flag to hutong national compromised:`
      )
    ),
    h("p.code", `--head ${before.digest}`)
  );

const warningRow = (w, brief) =>
  h(
    "li",
    sign("open"),
    h(
      "div",
      h("b", memberLink(w)),
      " ",
      muted(when(w.time)),
      h("p", say(w.text), w.more && t(`（同类另有 ${count(w.more)} 条）`, ` (and ${count(w.more)} more of this kind)`)),
      !brief && rollbackPoint(w.before)
    )
  );

/**
 * Lists the warnings of an api.CountryChanges. With a limit it shows only the first ones, and leads
 * to the rest.
 */
export function warningSheet({ warnings, behind }, limit) {
  const link =
    warnings.length > limit
      ? t(`查看全部 ${warnings.length} 条`, `See all ${warnings.length}`)
      : t("查看变更", "See the changes");
  const names = behind?.map(provinceName).join(t("、", ", "));
  return sheet(
    t("可疑变更", "Suspicious changes"),
    limit ? h("a", { href: "#changes" }, link) : muted(t("警告不改变核验结果", "warnings do not affect verdicts")),
    names &&
      notice(
        "open",
        t(
          `本节点还没有检查完这些成员的最新数据，警告可能不全：${names}`,
          `Some warnings may be missing, because this node has not yet examined the latest data from ${names}.`
        )
      ),
    warnings.length > 0
      ? h("ol.story.warnings", warnings.slice(0, limit).map((w) => warningRow(w, limit)))
      : nothing(t("最近 7 天没有发现。", "None found in the last 7 days."))
  );
}

export function changesScreen() {
  const changes = part(
    t("变更", "the changes"),
    () => get("country/changes"),
    (c) => [
      headline(
        c.warnings.length > 0 || c.behind ? "open" : "ok",
        say(c.summary),
        t(
          "这里只有每个成员最近的几次变更。点成员的名字可以看到全部。",
          "Only the most recent changes are shown. Click a member's name to see all of its changes."
        )
      ),
      (c.warnings.length > 0 || c.behind) && warningSheet(c),
      historySheet(c, { isBrief: true }),
    ]
  );
  return { element: h("div.parts", changes.element), parts: [changes] };
}
