// Writes tables for spreadsheet programs.

// File names come from outside, so a cell must not start a formula. Excel with an East Asian locale
// also accepts the full-width signs.
const formulaPrefixPattern = /^\s*[=+\-@＝＋－＠]/;

const quoteCell = (cell) => `"${String(cell ?? "").replace(formulaPrefixPattern, "'$&").replaceAll('"', '""')}"`;

/** Encodes an array of rows as CSV. The byte order mark tells Excel that the text is UTF-8. */
export const toCSV = (rows) => `\ufeff${rows.map((cells) => `${cells.map(quoteCell).join(",")}\r\n`).join("")}`;
