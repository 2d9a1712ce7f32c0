// The tables of a Worklist. They show one page of rows at a time, so that thousands of files do not
// slow down typing.

import { $, button, fill, h, statusIcon } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { actionableReasons, credentialTypeOf, localizedText, resultStyleOf } from "../lib/verdict.js";
import { describeLoggedStatus, expiryText, formatCount, formatISODate, hasPassed, isImplausible } from "./labels.js";
import { linkButton, navigate } from "./screen.js";
import { bulkChanges, knownExpiry } from "./worklist.js";

const pageSize = 50;
const parseDelayMs = 400; // measured from the last keystroke

/** Creates a table with pages. reveal(row) turns to the page that has a row. */
function pagedTable(list, rows, headings, renderRow) {
  const body = h("tbody");
  const scroller = h("div.rows", h("table.stack", h("thead", h("tr", headings)), body));
  const rangeLabel = h("span", { role: "status" });
  const previousButton = button(t("上一页", "Previous"), () => showFrom(firstIndex - pageSize));
  const nextButton = button(t("下一页", "Next"), () => showFrom(firstIndex + pageSize));
  let firstIndex;

  function showFrom(index) {
    firstIndex = index;
    const end = Math.min(firstIndex + pageSize, rows.length);
    fill(body, rows.slice(firstIndex, end).map(renderRow));
    fill(rangeLabel, `${formatCount(firstIndex + 1)}–${formatCount(end)} / ${formatCount(rows.length)}`);
    previousButton.disabled = firstIndex === 0;
    nextButton.disabled = end === rows.length;
    scroller.scrollTop = 0;
  }

  // Returns the row's element.
  function reveal(row) {
    const index = Math.max(0, rows.indexOf(row));
    const offset = index % pageSize;
    if (index - offset !== firstIndex) {
      showFrom(index - offset);
    }

    return body.rows[offset];
  }

  reveal(list.activeRow);
  const pager = rows.length > pageSize && h("div.buttons.pager", previousButton, rangeLabel, nextButton);
  return { element: h("section.sheet.files", { "aria-label": t("文件清单", "File list") }, scroller, pager), reveal };
}

function nameCell(list, row) {
  const openCredential = () => {
    list.activeRow = row;
    row.wasOpened = true;
    navigate("credential", row.query);
  };

  const details = row.credential?.subject && [" ", credentialTypeOf(row.listedVerdict), " ", row.credential.holder];
  return h("td.name", linkButton(row.query.path, openCredential), h("span.muted", details));
}

function verdictCell({ credential }) {
  if (!credential) {
    return h("td.counter", statusIcon("unread"), " ", h("b", t("尚未核验", "Not checked yet")));
  }

  const { verdict } = credential;
  if (!verdict) {
    const status = describeLoggedStatus(credential);
    return h("td.counter.muted", t(`状态记录：${status}；未再次核验`, `Status: ${status}; not verified again`));
  }

  const { kind, label } = resultStyleOf(verdict);
  const [reason] = actionableReasons(verdict);
  const isUnaffirmed = reason?.code === "file-status-not-stated";
  const note = isUnaffirmed ? describeLoggedStatus(credential) : reason && localizedText(reason);
  const advice =
    credential.unlistedCertificates &&
    t("签章证书尚未登记，点击文件名可下载证书。", "The certificate is not enrolled; open the file to download it.");
  return h("td.counter", statusIcon(kind), " ", h("b", label), " ", h("span.muted", note), advice && h("div", advice));
}

const expiryHeading = t("有效期至", "Expiry date");

function expiryCell({ credential }) {
  const day = credential?.subject && formatISODate(knownExpiry(credential));
  return day ? h("td.nowrap", { "data-h": expiryHeading }, day) : h("td.none", "–");
}

const commonHeadings = () => [
  h("th", t("文件", "File")),
  h("th.counter", t("当前窗口核验结果", "Current result at a counter")),
  h("th", expiryHeading),
];

/** Returns the remark for a skipped row as { kind, content }, where kind selects the icon. */
export const skippedRemark = (reason) => ({ kind: "no", content: [h("b", t("不办理：", "Skipped: ")), reason] });

/** The remarks on the rows that are not sent, by the state of their plan. */
export const skipRemarks = {
  unselected: { kind: "unread", content: t("未勾选，不办理", "Skipped: not selected") },
  needsTableRow: {
    kind: "open",
    content: t("不办理：请加入数据表，或标记为表外文件", "Skipped: add it to the table, or mark it as unlisted"),
  },
  missingDate: { kind: "open", content: t("缺少有效期，不办理", "Skipped: no expiry date") },
  unreadableDate: { kind: "no", content: t("日期无法识别，不办理", "Skipped: invalid date") },
  parsing: { kind: "unread", content: t("正在识别日期…", "Checking the date…") },
};

function plannedRemark(list, { credential }, { state, refusal, expires, isCapped }) {
  if (state !== "ready") {
    return skipRemarks[state] ?? skippedRemark(refusal);
  }

  if (list.change === bulkChanges.affirm && credential.terms && !expires) {
    const content = list.isUnlisted
      ? t("标记为表外文件，期限不变", "Mark as unlisted; expiry date unchanged")
      : t("此前已确认，期限不变", "Already affirmed; expiry date unchanged");
    return { kind: "paper", content };
  }

  const cautions = [
    isCapped && t("以文件载明的期限为准", "the date stated in the file applies"),
    hasPassed(expires) && t("已过期", "expired"),
    isImplausible(expires) && t("在 100 年以后，请核对年份", "over 100 years away, so check the year"),
    credential.unattributed && t("共用证书，签发机关不明", "shared certificate, issuer unknown"),
  ].filter(Boolean);
  const parts = [list.change.verb, expires && expiryText(expires), ...cautions];
  return { kind: cautions.length > 0 ? "open" : "paper", content: parts.filter(Boolean).join(t("，", ", ")) };
}

/**
 * Creates the table in which the officer ticks rows and types dates. It calls onEdit() after each
 * edit, and onActivate() when list.activeRow changes. The result has element; focus(row); and
 * refresh(), which shows the edits that were made to the list.
 */
export function reviewTable(list, { onEdit, onActivate }) {
  const refreshers = new WeakMap(); // by a row's element
  let parseTimer;

  function applyEdit(action) {
    action();
    onEdit();
  }

  function dateField(row) {
    const oninput = ({ target }) => {
      applyEdit(() => (row.typedDate = target.value.trim()));
      clearTimeout(parseTimer);
      parseTimer = setTimeout(() => list.parseDates(onEdit), parseDelayMs);
    };

    const onkeydown = (event) => {
      const step = { Enter: event.shiftKey ? -1 : 1, ArrowDown: 1, ArrowUp: -1 }[event.key];
      if (step && !event.isComposing) {
        event.preventDefault();
        focusNextDate(row, step);
      }
    };

    const label = `${expiryHeading} ${row.query.path}`;
    return h("input.date", { type: "text", maxlength: 40, "aria-label": label, oninput, onkeydown });
  }

  function renderRow(row) {
    const onchange = () => applyEdit(() => list.select([row], checkbox.checked));
    const checkbox = h("input", { type: "checkbox", "aria-label": row.query.path, onchange });
    const dateInput = list.acceptsDate(row) && dateField(row);
    const remark = h("td.remark");
    const element = h(
      "tr",
      { onfocusin: () => activate(row) },
      h("td.tick", checkbox),
      nameCell(list, row),
      verdictCell(row),
      dateInput ? h("td", { "data-h": expiryHeading }, dateInput) : expiryCell(row),
      remark
    );

    function refreshRow() {
      const plan = list.planOf(row);
      const { kind, content } = plannedRemark(list, row, plan);
      fill(remark, statusIcon(kind), " ", content);
      checkbox.disabled = plan.state === "refused";
      checkbox.checked = list.selection.has(row) && !checkbox.disabled;
      element.classList.toggle("active", row === list.activeRow);
      element.classList.toggle("no", plan.state === "unreadableDate");
      if (!dateInput) {
        return;
      }

      dateInput.setAttribute("aria-invalid", plan.state === "unreadableDate");
      if (dateInput.value.trim() !== list.dateText(row)) {
        dateInput.value = list.dateText(row);
      }
    }

    refreshers.set(element, refreshRow);
    refreshRow();
    return element;
  }

  function activate(row) {
    if (row !== list.activeRow) {
      list.activeRow = row;
      refresh();
      onActivate();
    }
  }

  function focus(row) {
    const element = table.reveal(row);
    const control = $(".date", element) ?? $(".link", element);
    control.focus();
    activate(row);
    return control;
  }

  function focusNextDate(row, step) {
    for (let i = list.rows.indexOf(row) + step; list.rows[i]; i += step) {
      if (list.selection.has(list.rows[i]) && list.acceptsDate(list.rows[i])) {
        return focus(list.rows[i]).select();
      }
    }
  }

  function refresh() {
    selectAll.checked = list.selection.size === list.rows.length;
    selectAll.indeterminate = !selectAll.checked && list.selection.size > 0;
    for (const element of $("tbody", table.element).rows) {
      refreshers.get(element)();
    }
  }

  const selectAll = h("input", {
    id: "select-all",
    type: "checkbox",
    "aria-label": t("全选", "Select all"),
    onchange: () => applyEdit(() => list.select(list.rows, selectAll.checked)),
  });
  const selectHeading = h("th.tick", selectAll, h("span.phone-only", t("全选", "Select all")));
  const headings = [selectHeading, commonHeadings(), h("th", t("拟办事项", "Planned action"))];
  const table = pagedTable(list, list.rows, headings, renderRow);
  return { element: table.element, focus, refresh };
}

/** Creates the table of results from a Map of remarks by row. The rows that need attention come first. */
export function resultTable(list, remarks) {
  const rank = (row) => ["no", "open", "unread", "ok"].indexOf(remarks.get(row).kind);
  const renderRow = (row) => {
    const { kind, content } = remarks.get(row);
    return h(
      "tr",
      nameCell(list, row),
      verdictCell(row),
      expiryCell(row),
      h("td.remark", statusIcon(kind), " ", content)
    );
  };

  const rows = [...list.rows].sort((a, b) => rank(a) - rank(b));
  const { element } = pagedTable(list, rows, [commonHeadings(), h("th", t("办理结果", "Result"))], renderRow);
  element.classList.add("whole");
  return element;
}
