// The ledger (台账): an authority's own record of which file has which digests. Nodes store no file
// names, so the ledger is the only way to find the status of a lost file. It is never accepted as
// input, because an old or edited copy would undo later changes.

import { toCSV } from "../lib/csv.js";
import { download } from "../lib/dom.js";
import { formatTime, t } from "../lib/text.js";
import { describeLoggedStatus, formatISODate } from "./labels.js";
import { knownExpiry } from "./worklist.js";

// The prefix tells the digest of a signed range from a file's checksum, and keeps a spreadsheet from
// reading it as a number. See statement.RangePrefix.
const rangePrefix = "range:";

const columns = [
  t("文件", "File"),
  t("摘要", "Digests"), // The node recognizes a ledger by this name.
  t("证照标识", "Identifier"),
  t("状态", "Status"),
  t("有效期至", "Expiry date"),
  t("状态读取时间", "Status read at"),
];

/** Formats the digests of a file's signed ranges for people to copy. */
export const formatRanges = (ranges) => ranges.map((digest) => rangePrefix + digest).join(" ");

/**
 * Reports whether pasted text has the digests of several rows, which must not be mistaken for one
 * file.
 */
export const hasSeveralRows = (text) =>
  text.toLowerCase().split(/[\r\n]/).filter((line) => line.includes(rangePrefix)).length > 1;

/**
 * Returns the digests in a pasted cell or row of a ledger. It returns undefined if there are none, or
 * if any is malformed, because a change to the others would miss a revision of the file.
 */
export function parseRanges(text) {
  const cell = text.toLowerCase().split("\t").filter((part) => part.includes(rangePrefix));
  const words = cell.length === 1 ? cell[0].split(/[\s,;"]+/).filter(Boolean) : [];
  const digests = words.map((word) => /^range:([0-9a-f]{64})$/.exec(word)?.[1]);
  return digests.length > 0 && digests.every(Boolean) ? [...new Set(digests)] : undefined;
}

function ledgerRow({ query, credential }) {
  if (!credential?.subject) {
    const status = credential ? t("不能办理", "Not accepted") : t("尚未核验", "Not checked yet");
    return [query.path, "", "", status, "", ""];
  }

  const { ranges = [], identifier, readAt } = credential;
  return [
    query.path,
    formatRanges(ranges),
    identifier,
    describeLoggedStatus(credential),
    formatISODate(knownExpiry(credential)),
    `${formatISODate(readAt)} ${formatTime(readAt)}`,
  ];
}

/** Saves the ledger of a Worklist's rows. It has what the node has recorded, and no unsent date. */
export function exportLedger(rows) {
  const name = `${t("台账", "ledger")}-${formatISODate(Date.now())}.csv`;
  download(name, "text/csv", toCSV([columns, ...rows.map(ledgerRow)]));
}
