// Shows how many licences in force would be turned away (api.GapReport), to the operator and to officers.

import { emptyMessage, formatCount, sheet } from "./dashboard.js";
import { h, notice } from "./dom.js";
import { localizedText, withCommands } from "./tasks.js";
import { formatDayAndTime, t } from "./text.js";

export const gapsTitle = t("将无法通过核验的有效证照", "Licences in force that would be turned away");

/** Reports whether a connector has sent a summary, or should have. */
export const hasSources = (gaps) => Boolean(gaps?.oldest || gaps?.unreported);

// No share that would pass is given, because the connector has seen no seal.
function describeTotals(gaps) {
  const inForce = formatCount(gaps.inForce);
  const turnedAway = formatCount(gaps.turnedAway);
  return t(
    `现行有效证照 ${inForce} 份；至少 ${turnedAway} 份将无法通过核验；未检查印章`,
    `${inForce} licences in force; at least ${turnedAway} would be turned away; seals not checked`
  );
}

const describeUnreported = (count) =>
  t(`${count} 个数据源尚未报送统计，其证照未计入。`, `Sources that have sent no summary, and are not counted: ${count}.`);

/** Returns the sentences that say what a report covers. */
export const describeScope = (gaps) =>
  gaps.unreported ? [describeTotals(gaps), describeUnreported(gaps.unreported)] : [describeTotals(gaps)];

// The bars compare the causes with each other.
function causeRow({ cause, count, why, who, remedy }, highestCount, showsRemedy) {
  return h(
    "li",
    { "data-cause": cause },
    h("b", localizedText(why)),
    h("b", formatCount(count)),
    h("progress", { max: highestCount, value: count, "aria-label": localizedText(why) }),
    h("p", t("责任方：", "Responsible: "), localizedText(who), showsRemedy && [t("。", ". "), withCommands(remedy)])
  );
}

/** Creates the sheet. aside goes into its head, and details below the causes. */
export function gapSheet(gaps, { aside, showsRemedies = true, details } = {}) {
  const { causes, oldest, unreported } = gaps;
  return sheet(
    gapsTitle,
    aside,
    unreported && notice("open", describeUnreported(unreported)),
    oldest
      ? h("p.gap-totals", describeTotals(gaps))
      : emptyMessage(t("尚无连接器报送统计。", "No connector has sent a summary yet.")),
    causes.length > 0 && h("ol.causes", causes.map((cause) => causeRow(cause, causes[0].count, showsRemedies))),
    details,
    oldest &&
      h(
        "p.footnote",
        t(
          `数据来自连接器对数据表的统计，最早一份报送于 ${formatDayAndTime(oldest)}。印章未登记的证照不在此列。`,
          `The connectors count their tables; the oldest count is from ${formatDayAndTime(oldest)}. Licences with an unlisted seal are not included.`
        )
      )
  );
}

/** Lists the types that an api.AuthorityGaps lacks, with their counts. typeNames maps codes to names. */
export const describeUngrantedTypes = ({ types = {} }, typeNames = new Map()) =>
  Object.entries(types)
    .map(([code, count]) => `${typeNames.get(code) ?? code} (${formatCount(count)})`)
    .join(t("、", ", "));

/** Creates the sheet for the report on one authority. */
export function ownGapSheet(gaps, typeNames) {
  const types = describeUngrantedTypes(gaps.authorities[0] ?? {}, typeNames);
  const details = types !== "" && h("p.gap-types", t("未授权的证照类型：", "Types that are not granted: "), types);
  return hasSources(gaps) && gapSheet(gaps, { details });
}
