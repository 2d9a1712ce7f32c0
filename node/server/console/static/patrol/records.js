// Records the documents that this device has shown. Nodes never learn of offline checks, so the
// records are stored on the device. They are kept when the pack is removed.

import { $, button, download, fill, h } from "../lib/dom.js";
import { formatDayAndTime, t } from "../lib/text.js";
import { resultStyleOf, typeNameOf } from "../lib/verdict.js";
import { transactionRunner } from "./store.js";

const maxVisibleRecords = 10;
const transact = transactionRunner("patrol-records", "disclosures", { autoIncrement: true });
const loadRecords = () => transact((records) => records.getAll());

/** Stores a disclosure.Record, and resolves when it is on disk. It throws a Failure. */
export async function storeRecord(record) {
  await transact((records) => records.add(record));
  if ($("#records").open) {
    showRecords();
  }
}

async function exportRecords() {
  download(
    "disclosures.jsonl",
    "application/x-ndjson",
    (await loadRecords()).map((record) => `${JSON.stringify(record)}\n`).join("")
  );
}

async function showRecords() {
  const records = await loadRecords().catch(() => null);
  const renderRecord = (record) =>
    h(
      "li",
      h("b", typeNameOf(record) ?? t("文件", "File")),
      ` · ${resultStyleOf(record).label}`,
      h("p.small.muted", `${formatDayAndTime(record.time)} · ${record.issuer}`)
    );
  fill(
    $("#records div"),
    records
      ? [
          h(
            "p",
            t(
              `本机共查看 ${records.length} 次。不记姓名和证号。`,
              `Documents viewed on this device: ${records.length}. Names and ID numbers are not stored.`
            )
          ),
          h("ul", records.slice(-maxVisibleRecords).reverse().map(renderRecord)),
          records.length > 0 && button(t("导出全部记录", "Export all records"), exportRecords),
        ]
      : h("p", t("读不到本机的记录。", "This device's records cannot be read."))
  );
}

$("#records").addEventListener("toggle", showRecords);
