// The record of what this device has shown. No node learns of an offline check, so the device keeps
// it. Removing the pack leaves it.

import { $, button, download, fill, h } from "../lib/dom.js";
import { t, when } from "../lib/text.js";
import { faceOf, typeNameOf } from "../lib/verdict.js";
import { storeOf } from "./store.js";

const listed = 10;
const transact = storeOf("patrol-records", "disclosures", { autoIncrement: true });
const all = () => transact((records) => records.getAll());

/** Stores a disclosure.Record, and resolves when it is on disk. It throws a Failure. */
export async function keep(record) {
  await transact((records) => records.add(record));
  if ($("#records").open) {
    list();
  }
}

async function save() {
  download(
    "disclosures.jsonl",
    "application/x-ndjson",
    (await all()).map((record) => `${JSON.stringify(record)}\n`).join("")
  );
}

async function list() {
  const records = await all().catch(() => null);
  const row = (r) =>
    h(
      "li",
      h("b", typeNameOf(r) ?? t("文件", "File")),
      ` · ${faceOf(r).word}`,
      h("p.small.muted", `${when(r.time)} · ${r.issuer}`)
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
          h("ul", records.slice(-listed).reverse().map(row)),
          records.length > 0 && button(t("导出全部记录", "Export all records"), save),
        ]
      : h("p", t("读不到本机的记录。", "This device's records cannot be read."))
  );
}

$("#records").addEventListener("toggle", list);
