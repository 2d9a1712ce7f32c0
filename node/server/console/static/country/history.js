// The history of trust lists: a table for each list, with a row for each authority. The node
// decides the order, what is dangerous and what is a detail.

import { emptyMessage, formatCount, muted, sheet, tableHeader } from "../lib/dashboard.js";
import { h, statusIcon } from "../lib/dom.js";
import { formatDayAndTime, t } from "../lib/text.js";
import { localizedText, memberLink } from "./components.js";

// Any additional rows are collapsed unless they are dangerous.
const maxVisibleRoutineRows = 10;

const isDangerous = (row) => row.changes.some((change) => change.danger);

/**
 * Creates a collapsed <details> element. Its content can have thousands of lines, so it is built
 * when it opens.
 */
function lazyDetails(title, buildContent) {
  const element = h("details", h("summary", title));
  element.addEventListener("toggle", () => element.append(buildContent()), { once: true });

  return element;
}

/** Returns [key, items] pairs in the order of their first items. */
function groupBy(items, keyOf) {
  const groups = new Map(items.map((item) => [keyOf(item), []]));
  items.forEach((item) => groups.get(keyOf(item)).push(item));

  return [...groups];
}

const nameCell = (row) =>
  row.authority
    ? h("td", h("b", row.name), h("small.mono.muted", row.authority))
    : h("td", h("b", t("全省", "The whole province")));

function changesCell({ changes }) {
  const hasSeveralAnchors = changes.some((change) => change.anchor !== changes[0].anchor);
  const renderChange = ({ anchor, text, danger }) => {
    const needsAnchor = anchor && (danger || hasSeveralAnchors);

    return h("p", needsAnchor && muted(t(`信任锚 ${anchor} `, `anchor ${anchor} `)), localizedText(text));
  };

  const groups = groupBy(changes, (change) => change.danger && localizedText(change.danger));
  const heading = (danger) => h("p.danger", statusIcon("no", t("高风险", "Dangerous")), " ", danger);

  return h("td", groups.map(([danger, items]) => h("div", danger && heading(danger), items.map(renderChange))));
}

function typesCell({ types, moreTypes }) {
  if (!types) {
    return h("td.none");
  }

  return h(
    "td",
    { "data-h": t("证照类型", "Types") },
    types.map(localizedText).join(t("、", ", ")),
    moreTypes && t(`，另有 ${formatCount(moreTypes)} 类`, `, and ${formatCount(moreTypes)} more`)
  );
}

const changesTable = (rows) =>
  h(
    "table.stack.changes",
    tableHeader(t("签发机关", "Authority"), t("变更内容", "What changed"), t("证照类型", "Types")),
    h("tbody", rows.map((row) => h(isDangerous(row) ? "tr.no" : "tr", nameCell(row), changesCell(row), typesCell(row))))
  );

function detailsTable(rows) {
  const group = ([anchor, items]) =>
    h("div", anchor && h("b", t("信任锚 ", "Anchor "), anchor), items.map((detail) => h("p", localizedText(detail.text))));
  const cell = (row) => h("td.small", groupBy(row.details, (detail) => detail.anchor).map(group));

  return h(
    "table.stack",
    tableHeader(t("签发机关", "Authority"), t("技术细节", "Details")),
    h("tbody", rows.map((row) => h("tr", nameCell(row), cell(row))))
  );
}

function omittedNote({ omitted, province }, isBrief) {
  const counts = [
    [omitted.dangerous, t("高风险变更", "dangerous changes")],
    [omitted.routine, t("常规变更", "routine changes")],
    [omitted.details, t("技术细节", "details")],
  ]
    .filter(([n]) => n > 0)
    .map(([n, label]) => t(`${label} ${formatCount(n)} 项`, `${label} (${formatCount(n)})`));

  return h(
    omitted.dangerous ? "p.omitted.danger" : "p.omitted",
    t(`未显示：${counts.join("、")}。`, `Not shown: ${counts.join(", ")}. `),
    isBrief
      ? h("a", { href: `#member=${province}` }, t("查看该成员的全部变更", "See all changes by this member"))
      : t("变更数量过多，本节点仅记录了数量。", "There are too many changes to list, so this node has only counted them.")
  );
}

function renderEntry(entry, isBrief) {
  const rowsWithChanges = entry.rows.filter((row) => row.changes);
  const rowsWithDetails = entry.rows.filter((row) => row.details);
  const visibleCount = rowsWithChanges.filter(isDangerous).length + maxVisibleRoutineRows;
  const collapsedRows = rowsWithChanges.slice(visibleCount);
  const collapsedTitle = t(
    `另有 ${formatCount(collapsedRows.length)} 个签发机关，均无高风险变更`,
    `Other authorities, with no dangerous changes: ${formatCount(collapsedRows.length)}`
  );

  return h(
    "li",
    h(
      "h3",
      statusIcon(entry.warnings ? "open" : "paper"),
      " ",
      memberLink(entry),
      " ",
      localizedText(entry.title),
      " ",
      muted(formatDayAndTime(entry.time))
    ),
    entry.rows.length === 0 && emptyMessage(t("仅更新了清单日期。", "Only the dates of the list changed.")),
    rowsWithChanges.length > 0 && changesTable(rowsWithChanges.slice(0, visibleCount)),
    entry.omitted && omittedNote(entry, isBrief),
    collapsedRows.length > 0 && lazyDetails(collapsedTitle, () => changesTable(collapsedRows)),
    rowsWithDetails.length > 0 &&
      lazyDetails(t("摘要、密钥、节点等技术细节", "Digests, keys, peers and other details"), () => detailsTable(rowsWithDetails))
  );
}

/**
 * Lists the history of an api.CountryChanges. isBrief is set for the combined history of all
 * members.
 */
export const historySheet = ({ history, dropped }, { isBrief = false } = {}) =>
  sheet(
    t("信任清单变更记录", "Trust list history"),
    muted(t("按时间倒序排列", "newest first")),
    history.length > 0
      ? h("ol.history", history.map((entry) => renderEntry(entry, isBrief)))
      : emptyMessage(t("暂无记录。", "There are no entries yet.")),
    dropped &&
      emptyMessage(t(`更早的 ${dropped} 份清单，本节点已不再保留其变更记录。`, `Older lists whose changes are no longer stored: ${dropped}`))
  );
