// Shows the changes that members have made to their trust lists, and warns about suspicious ones.

import { createPanel, emptyMessage, formatCount, headline, muted, sheet } from "../lib/dashboard.js";
import { h, notice, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDayAndTime, t } from "../lib/text.js";
import { fetchJSON, localizedText, memberLink } from "./components.js";
import { historySheet } from "./history.js";

const rollbackInstructions = (previousHead) =>
  previousHead &&
  h(
    "details",
    h("summary", t("如确认系密钥被盗用所致", "If this change was made with a stolen key")),
    h(
      "p",
      t(
        `可将该成员的数据回退至其状态公告（发布时间：${formatDayAndTime(previousHead.issued)}），此后的数据全部作废。运行 hutong national compromised 时，请加上以下参数：`,
        `Roll back to the head that the member signed at this time: ${formatDayAndTime(previousHead.issued)}. All later data is discarded. To do so, pass this flag to hutong national compromised:`
      )
    ),
    h("p.code", `--head ${previousHead.digest}`)
  );

const warningRow = (warning, isBrief) =>
  h(
    "li",
    statusIcon("open"),
    h(
      "div",
      h("b", memberLink(warning)),
      " ",
      muted(formatDayAndTime(warning.time)),
      h(
        "p",
        localizedText(warning.text),
        warning.more &&
          t(`（另有同类告警 ${formatCount(warning.more)} 条）`, ` (and ${formatCount(warning.more)} more of this kind)`)
      ),
      !isBrief && rollbackInstructions(warning.before)
    )
  );

/**
 * Lists the warnings of an api.CountryChanges. With a limit it shows only the first ones, and links
 * to the rest.
 */
export function warningSheet({ warnings, behind }, limit) {
  const linkText =
    warnings.length > limit
      ? t(`查看全部 ${warnings.length} 条`, `See all ${warnings.length}`)
      : t("查看变更", "See the changes");
  const unexaminedNames = behind?.map(provinceName).join(t("、", ", "));
  return sheet(
    t("可疑变更", "Suspicious changes"),
    limit ? h("a", { href: "#changes" }, linkText) : muted(t("告警不影响核验结果", "warnings do not affect verdicts")),
    unexaminedNames &&
      notice(
        "open",
        t(
          `以下成员的最新数据尚未检查完毕，告警可能不完整：${unexaminedNames}`,
          `Some warnings may be missing, because this node has not yet examined the latest data from ${unexaminedNames}.`
        )
      ),
    warnings.length > 0
      ? h("ol.story.warnings", warnings.slice(0, limit).map((warning) => warningRow(warning, limit)))
      : emptyMessage(t("近 7 天未发现可疑变更。", "None found in the last 7 days."))
  );
}

export function changesScreen() {
  const changesPanel = createPanel(
    t("清单变更", "the changes"),
    () => fetchJSON("country/changes"),
    (changes) => [
      headline(
        changes.warnings.length > 0 || changes.behind ? "open" : "ok",
        localizedText(changes.summary),
        t(
          "本页仅显示各成员最近几次变更，点击成员名称可查看全部记录。",
          "Only the most recent changes are shown. Click a member's name to see all of its changes."
        )
      ),
      (changes.warnings.length > 0 || changes.behind) && warningSheet(changes),
      historySheet(changes, { isBrief: true }),
    ]
  );
  return { element: h("div.parts", changesPanel.element), panels: [changesPanel] };
}
