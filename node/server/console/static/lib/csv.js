// Writes tables for spreadsheet programs.

// These are the rules of node/base/sheet/writer.go. A cell must neither start a formula nor be rounded
// as a number, and a program that splits lines at semicolons must not find a formula either.
const needsTextPrefixPattern = /^\s*(?:[=+@'＝＋－＠]|-[\s\S])|^\d{12,}$|^\d+[Ee]\d+$/;
const innerFormulaPattern = /;([=+\-@＝＋－＠])/g;

function quoteCell(cell) {
  const text = String(cell ?? "").replace(needsTextPrefixPattern, "'$&").replace(innerFormulaPattern, "; $1");
  return `"${text.replaceAll('"', '""')}"`;
}

/** Encodes an array of rows as CSV. The byte order mark tells Excel that the text is UTF-8. */
export const toCSV = (rows) => `\ufeff${rows.map((cells) => `${cells.map(quoteCell).join(",")}\r\n`).join("")}`;
