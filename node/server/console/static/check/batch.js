// Checks many files, or the lines of a text file. Results that need attention are listed first.

import { toCSV } from "../lib/csv.js";
import { button, download, fill, h, statusIcon } from "../lib/dom.js";
import { judgeSmallFirst, pathOf } from "../lib/files.js";
import { t } from "../lib/text.js";
import {
  actionableReasons,
  credentialTypeOf,
  describeDispute,
  expiryNoteOf,
  localizedText,
  provinceOf,
  resultStyleOf,
  resultStyles,
} from "../lib/verdict.js";
import { verify, verifyLines } from "./verify.js";

const maxRequestBytes = 60_000; // The node gives priority to bodies smaller than 64 KiB.
const initialValidRows = 6;
// The style of a row whose upload was interrupted.
const uncheckedStyle = { kind: "unread", label: t("还没有核验", "Not checked yet") };

const columns = t(
  ["结果", "文件", "证照类型", "省份", "签发机关", "原因", "处理建议"],
  ["Result", "File", "Type", "Province", "Issued by", "Reason", "What to do"]
);

// Returns the lines of a text file that has several credentials, and null for any other file.
async function readCredentialLines(file) {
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
export async function splitIntoJobs(files) {
  const jobs = [];
  for (const file of files.sort((a, b) => pathOf(a).localeCompare(pathOf(b)))) {
    const lines = await readCredentialLines(file);
    if (!lines) {
      jobs.push({ names: [pathOf(file)], file });
    }

    let remainingBytes = 0;
    for (const [i, line] of (lines ?? []).entries()) {
      if (line === "") {
        continue;
      }

      const size = new TextEncoder().encode(JSON.stringify({ credential: line })).length + 1;
      if (size > remainingBytes) {
        jobs.push({ names: [], texts: [] });
        remainingBytes = maxRequestBytes;
      }

      remainingBytes -= size;
      jobs.slice(-1)[0].names.push(`${pathOf(file)}:${i + 1}`);
      jobs.slice(-1)[0].texts.push(line);
    }
  }

  return jobs;
}

// source is the File or the text that was checked.
function createRow(name, source, verdict) {
  const style = verdict.interrupted ? uncheckedStyle : resultStyleOf(verdict);
  const reason = actionableReasons(verdict)[0] ?? expiryNoteOf(verdict);
  const remarks = [reason && localizedText(reason), describeDispute(verdict)].filter(Boolean).join(t("。", " "));
  const issuer = verdict.issuer?.name ?? ""; // never the name that an unlisted signer claims
  const cells = [
    style.label,
    name,
    credentialTypeOf(verdict),
    provinceOf(verdict),
    issuer,
    remarks,
    reason ? localizedText(reason.advice) : "",
  ];
  const isRoutine = style === resultStyles.valid && !remarks;
  return {
    name,
    source,
    style,
    cells,
    isRoutine,
    rank: Object.values(resultStyles).indexOf(style) + (isRoutine ? 1 : 0),
  };
}

const renderRow = ({ style, cells: [label, name, ...rest] }, onclick) =>
  h(
    `tr.${style.kind}`,
    { onclick },
    h("td.nowrap", statusIcon(style.kind), " ", h("b", label)),
    h("td", h("button.open-row", { type: "button" }, name)),
    rest.map((cell) => (cell ? h("td", cell) : h("td.none", "–")))
  );

/** A Batch runs jobs two at a time. Its element shows the progress, and then the results. */
export class Batch {
  element = h("section.sheet.batch", { "aria-live": "off" });
  #rows = null;
  #rowsByJob = new Map();
  #abortController = new AbortController();
  #maxRoutineRows = initialValidRows;
  #onOpen;

  /** onOpen is called with the row that the clerk opens. A row has a name, and its File or text as source. */
  constructor(onOpen) {
    this.#onOpen = onOpen;
  }

  /** Shows a newer verdict in a row, so that the list agrees with what the clerk saw on opening it. */
  update(row, verdict) {
    Object.assign(row, createRow(row.name, row.source, verdict));
    this.#render(this.#maxRoutineRows);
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
      this.#rowsByJob.set(job, []); // Inserting the keys now preserves the order of the jobs.
    }

    const queue = jobs.values(); // shared by the workers
    const { signal } = this.#abortController;
    const runWorker = async () => {
      for (const job of queue) {
        if (signal.aborted) {
          return;
        }

        let reportedFraction = 0;
        const onProgress = (fraction) => {
          progress.value += (fraction - reportedFraction) * job.names.length;
          reportedFraction = fraction;
        };

        const judge = (copy, isSmallCopy) => verify(copy, { signal, onProgress, isSmallCopy });
        const verdicts = job.file ? (await judgeSmallFirst(job.file, judge)).slice(0, 1) : await verifyLines(job.texts);
        this.#rowsByJob.set(
          job,
          verdicts.map((verdict, line) => createRow(job.names[line], job.file ?? job.texts[line], verdict))
        );
        onProgress(1);
      }
    };

    await Promise.all([runWorker(), runWorker()]);
    if (signal.aborted) {
      return;
    }

    this.#rows = [...this.#rowsByJob.values()].flat();
    this.#render(initialValidRows);
  }

  /** Cancels the uploads in progress and does not start any more jobs. */
  stop() {
    this.#abortController.abort();
  }

  /** Prints all rows. It does nothing while jobs are running. */
  print() {
    if (!this.#rows) {
      return;
    }

    this.#render(Infinity);
    window.print();
  }

  #render(maxRoutineRows) {
    this.#maxRoutineRows = maxRoutineRows;
    const rows = this.#rows.sort((a, b) => a.rank - b.rank);
    const countRows = (style) => rows.filter((row) => row.style === style).length;
    const attentionCount = rows.length - countRows(resultStyles.valid);
    const visibleRows = rows.slice(0, rows.filter((row) => !row.isRoutine).length + maxRoutineRows);
    const tableRows = visibleRows.map((row) => renderRow(row, () => this.#onOpen(row)));
    const hiddenCount = rows.length - visibleRows.length;
    const summaryStyles = [
      resultStyles.valid,
      resultStyles.invalid,
      resultStyles.indeterminate,
      resultStyles["not-read"],
      ...(countRows(uncheckedStyle) > 0 ? [uncheckedStyle] : []),
    ];
    const interruptedJobs = [...this.#rowsByJob]
      .filter(([, jobRows]) => jobRows.some((row) => row.style === uncheckedStyle))
      .map(([job]) => job);
    fill(
      this.element,
      h(
        "div.head",
        h(
          "h1",
          { role: "alert" },
          t(
            `共 ${rows.length} 份，${attentionCount} 份需要处理`,
            `${rows.length} in total, ${attentionCount} needing attention`
          )
        ),
        h(
          "div.buttons",
          interruptedJobs.length > 0 && button(t("再试一次", "Try again"), () => this.run(interruptedJobs)),
          button(t("导出表格", "Export the table"), () =>
            download(t("核验结果.csv", "results.csv"), "text/csv", toCSV([columns, ...rows.map((row) => row.cells)]))
          ),
          button(t("打印清单", "Print the list"), () => this.print(), "F8")
        )
      ),
      h(
        "div.pad",
        h(
          "div.sum",
          summaryStyles.map((style) => h("div", statusIcon(style.kind), style.label, h("b", countRows(style))))
        )
      ),
      h(
        "div.scroll",
        { tabindex: 0, role: "region", "aria-label": t("核验结果", "Results") },
        h("table.stack", h("thead", h("tr", columns.map((name) => h("th", name)))), h("tbody", tableRows))
      ),
      hiddenCount > 0 &&
        h(
          "p.pad.muted.small",
          t(`需要处理的排在前面。另有 ${hiddenCount} 份有效。`, `Valid items not shown: ${hiddenCount}. `),
          button(t("全部显示", "Show all"), () => this.#render(Infinity))
        )
    );
  }
}
