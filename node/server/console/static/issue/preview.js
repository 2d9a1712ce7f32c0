// Shows the document of a list's active row beside the list, so that an officer can copy its date.

import { fill, h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { documentPanel, pdfPanel } from "../lib/viewer.js";
import { explainError } from "./labels.js";
import { loadPage, readListedFile } from "./lookup.js";

// A PDF that is signed to its last byte is shown from the disk, so that it is not uploaded again.
const isFullySignedPDF = async ({ summary }, file) =>
  summary?.ranges && summary.affirmable && (await file.slice(0, 5).text()) === "%PDF-";

/** A Preview shows one row's document at a time. Its element is hidden until show is called. */
export class Preview {
  element = h("section.sheet.viewer.preview", { hidden: true, "aria-label": t("文件内容", "Document preview") });
  #abortController = new AbortController();
  #row;
  #pageNumber = 1;
  #pageCount = 1;

  /** Shows a page of a row's document. A page that arrives late is never shown beside another row. */
  async show(row, pageNumber = 1) {
    this.hide();
    this.#abortController = new AbortController();
    this.#row = row;
    this.#pageNumber = pageNumber;

    const { signal } = this.#abortController;
    const body = h("div", h("p.muted", t("正在打开…", "Opening…")));
    fill(this.element, h("h2", row.query.path), body).hidden = false;
    try {
      fill(body, await this.#load(row, pageNumber, signal));
    } catch (error) {
      fill(body, notice("open", explainError(error)));
    }
  }

  /** Removes the document, and cancels its transfer. */
  hide() {
    this.#abortController.abort();
    this.#pageCount = 1;
    fill(this.element).hidden = true;
  }

  /** Moves by a number of pages, as Viewer.turn does. */
  turn(step) {
    const hasPages = this.#pageCount > 1;
    const targetPage = this.#pageNumber + step;
    if (hasPages && targetPage >= 1 && targetPage <= this.#pageCount) {
      this.show(this.#row, targetPage);
    }

    return hasPages;
  }

  async #load(row, pageNumber, signal) {
    const unavailableNotice = notice("open", t("无法显示这份文件。", "This file cannot be shown."));
    if (!row.credential?.subject) {
      return unavailableNotice;
    }

    const file = await readListedFile(row.query);
    if (await isFullySignedPDF(row.credential, file)) {
      // The keyboard stays in the list, so the whole page must be visible without scrolling.
      const pdf = file.slice(0, file.size, "application/pdf");
      return signal.aborted ? null : h("div.paper", pdfPanel(pdf, "toolbar=0&view=Fit"));
    }

    const response = await loadPage({ file }, pageNumber, signal);
    if (signal.aborted || !response.verdict.credential?.disclosed) {
      return unavailableNotice;
    }

    this.#pageCount = response.pageCount ?? 1;
    return documentPanel(response, pageNumber, (targetPage) => this.show(row, targetPage));
  }
}
