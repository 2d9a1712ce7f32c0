// Reads tables of statuses (docs/issue/revoke.md) and reports errors by line and column. The node
// checks each event again.

import { t } from "../lib/text.js";
import { statuses, validateReason } from "./labels.js";
import { isLedger } from "./ledger.js";

// There is no subject column. A file's digest looks like a subject, but a status published under it
// would have no effect.
const keyColumns = ["handle", "identifier"];
const allowedColumns = [...keyColumns, "status", "reason", "sourceStatusCode", "effective"];
const numberColumns = ["localNumber", "本省证照号码", "证照编号"];
const defaultRemedy = t("请从签发系统重新导出该行", "Export this line again");

const statusByWord = new Map(
  Object.entries(statuses).flatMap(([name, s]) => [name, s.zh, ...s.aliases].map((word) => [word, name]))
);

/** Converts RFC 3339 to whole seconds in UTC, or returns undefined. The default zone is Beijing's. */
export function parseTime(text) {
  const [, day, zone] = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d:\d\d(?:\.\d+)?(Z|[+-]\d\d:\d\d)?$/.exec(text) ?? [];
  if (!day || !new Date(day).toJSON()?.startsWith(day)) {
    return undefined; // Date turns 30 February into March.
  }

  return new Date(zone ? text : `${text}+08:00`).toJSON()?.replace(/\.\d+/, "");
}

// Follows charset.Guesser: 失效 in GBK is valid UTF-8 too. Invalid bytes become U+FFFD, and
// splitFields rejects their line.
function decode(bytes) {
  const text = new TextDecoder().decode(bytes);
  const hasBOM = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  const nonASCII = text.match(/[^\0-\x7f]/g) ?? [];
  const looksLikeGBK =
    nonASCII.every((c) => c < "\u0800" && c.charCodeAt(0) % 64 > 32) && nonASCII.some((c) => c >= "\u0250");
  return !hasBOM && (looksLikeGBK || !isUTF8(bytes)) ? new TextDecoder("gb18030").decode(bytes) : text;
}

function isUTF8(bytes) {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}

// Returns the fields of a line, or null if it is too long, undecodable or wrongly quoted.
function splitFields(line) {
  if (line.length > 8192 || line.includes("\ufffd")) {
    return null;
  }

  const pattern = /(?:"((?:[^"]|"")*)"|([^",]*))(,|$)/y;
  for (let fields = [], match; (match = pattern.exec(line)); ) {
    fields.push(match[1]?.replaceAll('""', '"') ?? match[2]);
    if (!match[3]) {
      return fields;
    }
  }

  return null;
}

const hexParser = (digits) => (text) => {
  if (text.length !== digits) {
    return { problem: t(`有 ${text.length} 位，应为 ${digits} 位`, `Expected ${digits} digits, found ${text.length}`) };
  }

  return /^[0-9a-f]+$/i.test(text)
    ? text.toLowerCase()
    : { problem: t("只能包含 0–9 和 a–f", "Only 0–9 and a–f are allowed") };
};

const parseEffectiveTime = (text) =>
  (/(Z|[+-]\d\d:\d\d)$/.test(text) && parseTime(text)) || {
    problem: t("时间无效或缺少时区", "Invalid time or missing time zone"),
    remedy: t("格式应为 ", "Use the format ") + "2026-01-31T08:00:00+08:00",
  };

// An old table that is uploaded again must not lift a later suspension.
function parseAdverseStatus(text) {
  const status = statusByWord.get(text);
  if (status === "valid") {
    return {
      problem: t("不能批量恢复有效", "Licences cannot be reinstated from a table"),
      remedy: t("请删除该行，打开该证照单独恢复", "Remove the line, then open that licence and reinstate it"),
    };
  }

  return (
    status ?? {
      problem: t("状态无效", "Unknown status"),
      remedy: t("请填写“注销”“吊销”“撤销”“失效”或“暂扣”", "Use cancelled, revoked, rescinded, lapsed or suspended"),
    }
  );
}

// Each parser returns the column's value, or { problem, remedy } if the text is invalid.
const columnParsers = {
  handle: hexParser(32),
  effective: parseEffectiveTime,
  status: parseAdverseStatus,
  reason: (text) =>
    validateReason(text)
      ? {
        problem: validateReason(text),
        remedy: t("请修改，原因对全国各省可见", "Rewrite the reason, because every province can read it"),
      }
      : text,
};

// An error includes the field's content unless the content may be personal data.
function parseLine(header, fields) {
  if (fields?.length !== header.length) {
    return { problem: t(`列数应为 ${header.length}，或内容无法读取`, `Expected ${header.length} readable columns`) };
  }

  const event = {};
  for (const [i, column] of header.entries()) {
    const text = fields[i];
    if (!text && column !== "status") {
      continue;
    }

    const value = columnParsers[column]?.(text) ?? text;
    if (value.problem) {
      return { ...value, column, content: validateReason(text) ? t("（不显示）", "(hidden)") : text.slice(0, 40) };
    }

    event[column] = value;
  }

  if (keyColumns.filter((name) => event[name]).length === 1) {
    return { event };
  }

  return {
    problem: t("状态句柄和证照标识须填写且只能填写一项", "Fill in either handle or identifier, but not both"),
  };
}

/**
 * Returns one row for each line that is not empty: { line, remedy }, and either event or
 * { problem, column, content }.
 */
export function parseEvents(bytes) {
  const [header, ...lines] = decode(bytes).split(/\r?\n/).map(splitFields);
  if (header && isLedger(header)) {
    return [
      {
        line: 1,
        problem: t("台账只供查阅，不能上传", "A ledger is for reference only and cannot be uploaded"),
        remedy: t("请拖入文件办理，或将一行的摘要粘贴到查找框", "Drop the files, or paste one row's digests into the search box"),
      },
    ];
  }

  if (header?.some((name) => numberColumns.includes(name))) {
    return [
      {
        line: 1,
        problem: t("不能按证照编号声明状态", "A status cannot be changed by printed licence number"),
        remedy: t(
          "请删除该列，在“identifier”列填写证照标识",
          "Remove that column, and enter the credential identifier (证照标识) in the identifier column"
        ),
      },
    ];
  }

  const hasValidColumns = header?.every((name, i) => allowedColumns.includes(name) && header.indexOf(name) === i);
  if (!hasValidColumns || !header.includes("status") || !keyColumns.some((name) => header.includes(name))) {
    return [
      {
        line: 1,
        problem: t("列名有误", "Invalid column names"),
        remedy: t("请保存为 CSV 格式，第一行为列名，如 ", "Save the file as CSV with a header row such as ") + "handle,status,reason",
      },
    ];
  }

  return lines.flatMap((fields, i) =>
    fields?.every((f) => !f) ? [] : { line: i + 2, remedy: defaultRemedy, ...parseLine(header, fields) }
  );
}
