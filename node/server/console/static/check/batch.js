// Checks many files, or the lines of a text file, and lists first what needs a person.

import { toCSV } from "../lib/csv.js";
import { button, download, fill, h, sign } from "../lib/dom.js";
import { judgeSmallFirst, pathOf } from "../lib/files.js";
import { t } from "../lib/text.js";
import { disputeOf, expiryNoteOf, faceOf, faces, findings, provinceOf, textOf, typeOf } from "../lib/verdict.js";
import { verify, verifyLines } from "./verify.js";

const maxRequest = 60_000; // bytes; the node gives precedence to bodies below 64 KiB
const shownValid = 6;
// the face of a row whose upload was interrupted
const unchecked = { kind: "unread", word: t("还没有核验", "Not checked yet") };

const columns = t(
  ["结果", "文件", "证照类型", "省份", "签发机关", "原因", "现在请"],
  ["Result", "File", "Type", "Province", "Issued by", "Reason", "What to do"]
);

// Returns the lines of a text file that has several credentials, and null for any other file.
async function linesOf(file) {
  if (!/\.(txt|csv)$/i.test(file.name) || file.size > 16 << 20) {
    return null;
  }

  const lines = (await file.text().catch(() => "")).split(/\r?\n/);
  return lines.filter((line) => /^H[TC]1:/.test(line)).length > 1 ? lines : null;
}

/**
 * Splits files into jobs of one request each. A job has the names of its rows, and either a file or
 * texts.
 */
export async function jobsOf(files) {
  const jobs = [];
  for (const file of files.sort((a, b) => pathOf(a).localeCompare(pathOf(b)))) {
    const lines = await linesOf(file);
    if (!lines) {
      jobs.push({ names: [pathOf(file)], file });
    }

    let room = 0;
    for (const [i, line] of (lines ?? []).entries()) {
      if (line === "") {
        continue;
      }

      const size = new TextEncoder().encode(JSON.stringify({ credential: line })).length + 1;
      if (size > room) {
        jobs.push({ names: [], texts: [] });
        room = maxRequest;
      }

      room -= size;
      jobs.slice(-1)[0].names.push(`${pathOf(file)}:${i + 1}`);
      jobs.slice(-1)[0].texts.push(line);
    }
  }

  return jobs;
}

// source is the File or the text that was checked.
function rowOf(name, source, v) {
  const face = v.interrupted ? unchecked : faceOf(v);
  const reason = findings(v)[0] ?? expiryNoteOf(v);
  const remarks = [reason && textOf(reason), disputeOf(v)].filter(Boolean).join(t("。", " "));
  const issuer = v.issuer?.name ?? ""; // never the name that an unlisted signer claims
  const cells = [face.word, name, typeOf(v), provinceOf(v), issuer, remarks, reason ? textOf(reason.advice) : ""];
  const quiet = face === faces.valid && !remarks;
  return { name, source, face, cells, quiet, rank: Object.values(faces).indexOf(face) + (quiet ? 1 : 0) };
}

const renderRow = ({ face, cells: [word, name, ...rest] }, onclick) =>
  h(
    `tr.${face.kind}`,
    { onclick },
    h("td.nowrap", sign(face.kind), " ", h("b", word)),
    h("td", h("button.open-row", { type: "button" }, name)),
    rest.map((cell) => (cell ? h("td", cell) : h("td.none", "–")))
  );

/** A Batch runs jobs two at a time. Its element shows the progress, and then the results. */
export class Batch {
  element = h("section.sheet.batch", { "aria-live": "off" });
  #rows = null;
  #results = new Map(); // the rows of each job
  #stopped = new AbortController();
  #maxQuiet = shownValid;
  #onOpen;

  /** onOpen is called with the row that the clerk opens. A row has a name, and its File or text as source. */
  constructor(onOpen) {
    this.#onOpen = onOpen;
  }

  /** Shows a newer verdict in a row, so that the list agrees with what the clerk saw on opening it. */
  update(row, verdict) {
    Object.assign(row, rowOf(row.name, row.source, verdict));
    this.#render(this.#maxQuiet);
  }

  /** Moves the focus to a row and scrolls to it. */
  focus(row) {
    this.element.querySelectorAll(".open-row")[this.#rows.indexOf(row)]?.focus();
  }

  /** Runs jobs. The rows of a job replace those of its earlier run. */
  async run(jobs) {
    this.#rows = null;
    const total = jobs.reduce((sum, job) => sum + job.names.length, 0);
    const title = t(`正在核验 ${total} 份…`, `Checking ${total} items…`);
    const progress = h("progress", { max: total, value: 0, "aria-label": title });
    fill(this.element, h("div.pad", h("h1", title), progress));
    for (const job of jobs) {
      this.#results.set(job, []); // keeps their order
    }

    const queue = jobs.values(); // shared by the workers
    const { signal } = this.#stopped;
    const work = async () => {
      for (const job of queue) {
        if (signal.aborted) {
          return;
        }

        let counted = 0;
        const onProgress = (share) => {
          progress.value += (share - counted) * job.names.length;
          counted = share;
        };

        const judge = (copy) => verify(copy, { signal, onProgress });
        const verdicts = job.file ? (await judgeSmallFirst(job.file, judge)).slice(0, 1) : await verifyLines(job.texts);
        this.#results.set(job, verdicts.map((v, line) => rowOf(job.names[line], job.file ?? job.texts[line], v)));
        onProgress(1);
      }
    };

    await Promise.all([work(), work()]);
    if (signal.aborted) {
      return;
    }

    this.#rows = [...this.#results.values()].flat();
    this.#render(shownValid);
  }

  /** Ends the uploads, and starts no further job. */
  stop() {
    this.#stopped.abort();
  }

  /** Prints all rows. It does nothing while jobs are running. */
  print() {
    if (!this.#rows) {
      return;
    }

    this.#render(Infinity);
    window.print();
  }

  #render(maxQuiet) {
    this.#maxQuiet = maxQuiet;
    const rows = this.#rows.sort((a, b) => a.rank - b.rank);
    const count = (face) => rows.filter((row) => row.face === face).length;
    const open = rows.length - count(faces.valid);
    const shown = rows.slice(0, rows.filter((row) => !row.quiet).length + maxQuiet);
    const tableRows = shown.map((row) => renderRow(row, () => this.#onOpen(row)));
    const more = rows.length - shown.length;
    const totals = [
      faces.valid,
      faces.invalid,
      faces.indeterminate,
      faces["not-read"],
      ...(count(unchecked) > 0 ? [unchecked] : []),
    ];
    const again = [...this.#results].filter(([, own]) => own.some((row) => row.face === unchecked)).map(([job]) => job);
    fill(
      this.element,
      h(
        "div.head",
        h(
          "h1",
          { role: "alert" },
          t(`共 ${rows.length} 份，${open} 份需要处理`, `${rows.length} in total, ${open} needing attention`)
        ),
        h(
          "div.buttons",
          again.length > 0 && button(t("再试一次", "Try again"), () => this.run(again)),
          button(t("导出表格", "Export the table"), () =>
            download(t("核验结果.csv", "results.csv"), "text/csv", toCSV([columns, ...rows.map((row) => row.cells)]))
          ),
          button(t("打印清单", "Print the list"), () => this.print(), "F8")
        )
      ),
      h("div.pad", h("div.sum", totals.map((face) => h("div", sign(face.kind), face.word, h("b", count(face)))))),
      h(
        "div.scroll",
        { tabindex: 0, role: "region", "aria-label": t("核验结果", "Results") },
        h("table.stack", h("thead", h("tr", columns.map((name) => h("th", name)))), h("tbody", tableRows))
      ),
      more > 0 &&
        h(
          "p.pad.muted.small",
          t(`需要处理的排在前面。另有 ${more} 份有效。`, `Valid items not shown: ${more}. `),
          button(t("全部显示", "Show all"), () => this.#render(Infinity))
        )
    );
  }
}
