// Fills in the expiry dates of a Worklist from two columns of a spreadsheet: file name and date.

import { h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { formatCount } from "./labels.js";

const maxNamesShown = 10;

// Windows ignores letter case and uses backslashes, and macOS decomposes characters.
const normalizeName = (name) => name.normalize("NFC").toLowerCase().replaceAll("\\", "/");

// Returns a Map from each name by which a spreadsheet may refer to a file to the matching rows. A
// name may include any of the file's folders, and may omit the extension.
function indexByName(rows) {
  const index = new Map();
  for (const row of rows) {
    const parts = normalizeName(row.query.path).split("/");
    const paths = parts.map((_, i) => parts.slice(i).join("/"));
    for (const name of new Set([...paths, ...paths.map((path) => path.replace(/\.(pdf|ofd)$/, ""))])) {
      if (!index.has(name)) {
        index.set(name, []);
      }

      index.get(name).push(row);
    }
  }

  return index;
}

/** Reports whether pasted text has several columns. Spreadsheets separate them with tabs. */
export const hasColumns = (text) => text.trim().includes("\t");

/**
 * Gives the pasted dates to the files that are not affirmed and have no date yet. It returns the
 * number of dates that it filled in, and the names on the ignored lines by cause.
 */
export function pasteDates(list, text) {
  const index = indexByName(list.rows);
  const ignored = { malformed: [], unmatched: [], ambiguous: [], conflicting: [], kept: [] };
  const datesByRow = new Map();
  for (const line of text.split(/[\r\n]+/).filter((line) => line.trim())) {
    const [name, date, ...otherCells] = line.split("\t").map((cell) => cell.trim());
    const rows = index.get(normalizeName(name)) ?? [];
    if (!name || !date || otherCells.some(Boolean)) {
      ignored.malformed.push(name || date || otherCells.find(Boolean));
    } else if (rows.length === 0) {
      ignored.unmatched.push(name);
    } else if (rows.length > 1) {
      ignored.ambiguous.push(name);
    } else {
      datesByRow.set(rows[0], (datesByRow.get(rows[0]) ?? new Set()).add(date));
    }
  }

  let filledCount = 0;
  for (const [row, dates] of datesByRow) {
    if (!list.acceptsDate(row) || (row.credential.ranges && row.credential.terms) || list.dateText(row)) {
      ignored.kept.push(row.query.path);
    } else if (dates.size > 1) {
      ignored.conflicting.push(row.query.path);
    } else {
      [row.typedDate] = dates;
      filledCount++;
    }
  }

  return { filledCount, ignored };
}

const causeLabels = {
  malformed: t("不是“文件名、有效期”两列", "Not a file name and a date"),
  unmatched: t("没有对应的文件", "No such file"),
  ambiguous: t("对应多份文件，请加上文件夹名或扩展名", "Matches several files, so add the folder or the extension"),
  conflicting: t("同一份文件有不同的日期", "Different dates for one file"),
  kept: t("已有日期、已确认或不能办理", "Already dated or affirmed, or cannot be affirmed"),
};

function renderIgnored([cause, names]) {
  const heading = t(
    `${causeLabels[cause]}（已忽略 ${formatCount(names.length)} 项）：`,
    `${causeLabels[cause]} (${formatCount(names.length)} ignored): `
  );
  const nameList = names.join(t("、", ", "));
  return names.length > maxNamesShown ? h("details", h("summary", heading), nameList) : h("p", heading, nameList);
}

/** Creates the notice for a result of pasteDates. */
export function pasteReport({ filledCount, ignored }) {
  const causes = Object.entries(ignored).filter(([, names]) => names.length > 0);
  return notice(
    causes.length > 0 ? "open" : "ok",
    h("b", t(`已填入 ${formatCount(filledCount)} 个日期。`, `Dates filled in: ${formatCount(filledCount)}.`)),
    causes.map(renderIgnored)
  );
}
