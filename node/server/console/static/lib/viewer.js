// Shows the verified licence's pages and its signed fields.

import { $, button, download, fill, h, notice } from "./dom.js";
import { fieldRow, sortClaims } from "./fields.js";
import { t } from "./text.js";
import { isUntypedFile, localizedText, viewButtonLabel } from "./verdict.js";

const frameIdleTimeoutMs = 20_000;

// Tells the page that somebody is reading the document, so that the result does not expire.
const reportActivity = () => $(".viewer")?.dispatchEvent(new Event("viewed", { bubbles: true }));

for (const type of ["scroll", "wheel", "pointerdown"]) {
  document.addEventListener(type, reportActivity, { capture: true, passive: true });
}

// A PDF viewer hides its events from the page. From time to time its frame is therefore made
// transparent to the pointer, until one movement has shown that somebody is still reading.
function watchFrameActivity(container) {
  const scheduleIdle = () => setTimeout(() => container.classList.add("idle"), frameIdleTimeoutMs);
  const wake = (event) => {
    if (!container.classList.contains("idle")) {
      return;
    }

    event.preventDefault(); // The wheel was meant for the PDF, not for the page.
    container.classList.remove("idle");
    reportActivity();
    scheduleIdle();
  };

  for (const type of ["wheel", "pointermove", "pointerdown"]) {
    container.addEventListener(type, wake, { passive: false });
  }

  scheduleIdle();
}

// This element owns the object URL of a Blob, and revokes the URL when it is removed from the
// document.
customElements.define(
  "hutong-sheet",
  class extends HTMLElement {
    // A PDF viewer takes the keyboard focus when it loads or is clicked, and no event reports this
    // reliably. The viewer would swallow the next scan, leaving the previous result on the screen.
    connectedCallback() {
      const frame = $("iframe", this);
      if (frame) {
        watchFrameActivity(this);
      }

      this.focusTimer =
        frame &&
        setInterval(() => {
          if (document.activeElement !== frame) {
            return;
          }

          frame.blur();
          window.focus();
          this.dispatchEvent(new Event("keyboardreleased", { bubbles: true }));
        }, 50);
    }

    disconnectedCallback() {
      clearInterval(this.focusTimer);
      URL.revokeObjectURL(this.objectURL);
    }
  }
);

function blobSheet(blob, render) {
  const objectURL = URL.createObjectURL(blob);
  return Object.assign(h("hutong-sheet", render(objectURL)), { objectURL });
}

// Returns the signed revision. If the file that was judged begins with it, a node sends only its
// length.
function signedRevision({ pdf, pdfBytes }, file) {
  if (!pdf) {
    return file.slice(0, pdfBytes, "application/pdf");
  }

  const text = atob(pdf);
  return new Blob([new Uint8Array(text.length).map((_, i) => text.charCodeAt(i))], { type: "application/pdf" });
}

/** Creates the frame that shows a PDF, and the button that saves it. options are PDF open parameters. */
export function pdfPanel(blob, options = "view=FitH") {
  const frame = (src) =>
    h("iframe", {
      src: `${src}#navpanes=0&${options}`,
      title: t("签章时的文件", "The file as it was sealed"),
      tabindex: -1,
    });
  return [
    navigator.mimeTypes?.["application/pdf"]
      ? blobSheet(blob, frame)
      : h(
          "p.no-viewer",
          t(
            "这个浏览器不能显示 PDF。请保存后用阅读器打开，用完删除。",
            "This browser cannot display PDFs. Save the file, open it in a PDF reader, and delete it afterwards."
          )
        ),
    h(
      "div.buttons",
      button(t("保存已签章的内容", "Save the sealed content"), () => download("sealed.pdf", blob.type, blob))
    ),
  ];
}

// An <img> never runs scripts or loads resources, regardless of what the SVG contains.
function pagePanel(svg, pageCount, pageNumber, goToPage) {
  const alt = t(`证照第 ${pageNumber} 页，共 ${pageCount} 页`, `Page ${pageNumber} of ${pageCount} of the licence`);
  const page = svg && blobSheet(new Blob([svg], { type: "image/svg+xml" }), (src) => h("img", { src, alt }));
  const zoomButton = button(t("放大", "Zoom in"), () => {
    const isZoomed = page.classList.toggle("zoomed");
    page.scrollTo((page.scrollWidth - page.clientWidth) / 2, (page.scrollHeight - page.clientHeight) / 2);
    fill(zoomButton, isZoomed ? t("缩小", "Zoom out") : t("放大", "Zoom in"));
  });

  const pageButton = (label, key, targetPage) =>
    Object.assign(button(label, () => goToPage(targetPage), key), {
      disabled: targetPage < 1 || targetPage > pageCount,
    });
  return [
    page,
    h(
      "div.buttons",
      pageCount > 1 && [
        pageButton(t("上一页", "Previous"), "PgUp", pageNumber - 1),
        h("span.nowrap", `${pageNumber} / ${pageCount}`),
        pageButton(t("下一页", "Next"), "PgDn", pageNumber + 1),
      ],
      page && zoomButton
    ),
  ];
}

function signedFields({ fields = [], tags = [], copy }) {
  const annotationFields = copy?.cause ? [{ name: t("加注", "Annotation"), value: copy.cause }] : [];
  // Tags keep their order because they may be the rows of a table.
  const allFields = [...annotationFields, ...sortClaims(fields), ...tags];
  return (
    allFields.length > 0 &&
    h(
      "div.signed",
      h("h2", t("签发机关签名的字段", "Fields signed by the issuer")),
      // An invoice has hundreds of tags. Their list scrolls, so that it stays beside the page.
      tags.length > 0 ? h("dl.tagged", { tabindex: 0 }, allFields.map(fieldRow)) : h("dl", allFields.map(fieldRow))
    )
  );
}

const findPage = (response, pageNumber) => response.pages?.find((page) => page.number === pageNumber);

/**
 * Reports whether a response from POST /v1/verify/pages contains everything needed to show the
 * given page.
 */
export const coversPage = (response, pageNumber) => !response.pageCount || Boolean(findPage(response, pageNumber));

/** Creates a page and the signed fields from a response. Its buttons call goToPage(pageNumber). */
export function documentPanel(response, pageNumber, goToPage) {
  const page = findPage(response, pageNumber) ?? {};
  const panel = page.pdfBytes
    ? pdfPanel(signedRevision(page, response.file))
    : response.pageCount && pagePanel(page.svg, response.pageCount, pageNumber, goToPage);
  const signedFieldsPanel = signedFields(response.verdict.credential);
  return [
    page.omitted &&
      notice(
        "open",
        h("strong", t("未能完整显示。", "Some content could not be shown. ")),
        page.omitted.map(localizedText).join(t("", " "))
      ),
    h("div.both", panel && h("div.paper", panel), signedFieldsPanel),
    !panel &&
      !signedFieldsPanel &&
      !page.omitted &&
      h("p", t("证照中没有可显示的字段，请查验实体证照。", "This credential has no fields to show. Ask for the physical document.")),
    h(
      "p.small.muted",
      t(
        "只显示签发机关签名的内容。本次查看已留记录，内容随结果一起收起。",
        "Only content signed by the issuer is shown. Your access has been recorded, and the document will close when the result is cleared."
      )
    ),
  ];
}

/** A Viewer belongs to one verdict on the screen. Its button must be among that verdict's actions. */
export class Viewer {
  /** The button that toggles the viewer, or false if there is nothing that may be shown. */
  button = false;
  #verdict;
  #loadPage;
  #onChange;
  #element = null;
  // Responses, or promises of them, are cached so that each page is disclosed only once while the
  // viewer is open.
  #responsesByPage = [];
  #pageNumber = 0;
  #pageCount = 1;

  /**
   * loadPage(pageNumber) returns a response of POST /v1/verify/pages/{number}, with the Blob that
   * was sent as file. If the result in that response differs from the original, nothing is shown,
   * and onChange gets the new verdict. The element sends a "viewed" event for each page, and when
   * the user scrolls.
   */
  constructor(verdict, loadPage, onChange) {
    [this.#verdict, this.#loadPage, this.#onChange] = [verdict, loadPage, onChange];
    if (!verdict.credential?.intact) {
      return;
    }

    this.button = button("", () => this.toggle());
    this.#setButtonLabel(viewButtonLabel(verdict));
  }

  #setButtonLabel(text) {
    fill(this.button, text, h("kbd", "F2")).setAttribute("aria-expanded", Boolean(this.#element));
  }

  /** Opens the viewer on the first page, or closes it. */
  toggle() {
    if (!this.button.isConnected) {
      return;
    }

    const section = this.button.closest(".verdict");
    this.#element?.remove();
    this.#responsesByPage = [];
    this.#element = section.classList.toggle("viewing") ? h("div.viewer", { "aria-live": "off" }) : null;
    if (!this.#element) {
      return this.#setButtonLabel(viewButtonLabel(this.#verdict));
    }

    this.#setButtonLabel(isUntypedFile(this.#verdict) ? t("收起文件", "Hide the file") : t("收起证照", "Hide the licence"));
    $(".now", section).after(this.#element);
    this.#showPage(1);
  }

  /**
   * Moves by a number of pages, if there is such a page. It reports whether there are pages to turn.
   */
  turn(step) {
    const targetPage = this.#pageNumber + step;
    if (!this.#element?.isConnected || this.#pageCount === 1) {
      return false;
    }

    if (targetPage >= 1 && targetPage <= this.#pageCount) {
      this.#showPage(targetPage);
    }

    return true;
  }

  async #showPage(pageNumber) {
    const [element, pages] = [this.#element, this.#responsesByPage];
    this.#pageNumber = pageNumber;
    reportActivity();
    if (!pages[pageNumber]) {
      fill(element, h("p.muted", t("正在打开…", "Opening…")));
    }

    const response = await (pages[pageNumber] ??= this.#loadPage(pageNumber).catch(() => null));
    if (!element.isConnected || pageNumber !== this.#pageNumber) {
      return;
    }

    if (!response?.verdict) {
      delete pages[pageNumber];
      return fill(
        element,
        notice("open", t("内容没有加载出来，现在不能显示。", "The document did not load.")),
        button(t("再试一次", "Try again"), () => this.#showPage(pageNumber))
      );
    }

    const verdict = response.verdict;
    if (verdict.result !== this.#verdict.result || !verdict.credential?.disclosed) {
      delete verdict.credential?.fields;
      delete verdict.credential?.tags;
      delete verdict.credential?.copy?.cause;
      return this.#onChange(verdict);
    }

    for (const page of response.pages ?? []) {
      pages[page.number] ??= response;
    }

    this.#pageCount = response.pageCount ?? 1;
    fill(element, documentPanel(response, pageNumber, (targetPage) => this.#showPage(targetPage)));
    reportActivity();
  }
}

/**
 * Lets Page Up and Page Down turn the pages of the Viewer that getViewer() returns, if any.
 * Otherwise they scroll.
 */
export function listenForPaging(getViewer) {
  document.addEventListener("keydown", (event) => {
    const step = { PageUp: -1, PageDown: 1 }[event.key];
    if (step && getViewer()?.turn(step)) {
      event.preventDefault();
    }
  });
}
