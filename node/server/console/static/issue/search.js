// The form that takes files, scans and identifiers. Its field takes scans without showing their
// text, and becomes editable for typing.

import { button, fill, h, notice } from "../lib/dom.js";
import { isSystemFile } from "../lib/files.js";
import { listenForScans } from "../lib/scanner.js";
import { t } from "../lib/text.js";
import { hasSeveralRows, parseRanges } from "./ledger.js";
import { fileQuery } from "./lookup.js";
import { currentScreen, navigate } from "./screen.js";

const isCode = (text) => /^H[TC]1:/.test(text);

// An identifier of GB/T 36904 has five parts after its optional root, unless it is marked as one
// that breaks the standard. The node checks the rest.
const identifierPattern = /^verbatim:|^(\w+\.){4}/;

const invalidIdentifierMessage = t(
  "输入内容不是证照标识，也不是台账中完整的摘要。证面上印的编号和文件的校验和不能用来查找。请拖入文件、扫码、输入以 1.2.156.3005.2 开头的证照标识，或粘贴台账中一行的全部摘要（以 range: 开头）。",
  "This is not an identifier or a complete set of digests from a ledger. You cannot search by printed licence number or file checksum. Drop the file, scan its code, enter its identifier (1.2.156.3005.2…), or paste all the digests from one row of your ledger (range:…)."
);

const multipleRowsMessage = t(
  "一次只能粘贴台账中的一行。同一份文件的几个摘要应写在一行，用空格分开。",
  "Paste one row of the ledger at a time. All the digests of a file must be on one line, separated by spaces."
);

/** Opens the screen that suits an array of queries. */
export function openQueries(queries) {
  if (queries.length !== 1) {
    return navigate("files", queries);
  }

  const [query] = queries;
  return /\.csv$/i.test(query.path ?? "") ? navigate("upload", query.file) : navigate("credential", query);
}

function filePicker(text, attributes, onQueries) {
  const input = h("input", { type: "file", hidden: true, ...attributes });
  input.onchange = () => {
    const files = [...input.files].filter((file) => !input.webkitdirectory || !isSystemFile(file));
    input.value = "";
    onQueries(files.map(fileQuery));
  };

  return [input, button(text, () => input.click())];
}

/**
 * Creates the form. Until signal aborts, onQueries gets what is scanned, typed, chosen or dropped.
 */
export function searchForm(signal, onQueries = openQueries) {
  const input = h("input", {
    id: "q",
    autocomplete: "off",
    placeholder: t("请扫码，或点击此处手动输入", "Scan now, or click here to type"),
  });
  const messages = h("div");
  let isScanning = true;
  const stopScanning = listenForScans(input, { onScan });
  signal.addEventListener("abort", stopScanning);
  currentScreen.onQueries = onQueries;

  function onScan(text) {
    const ranges = parseRanges(text);
    if (isCode(text)) {
      onQueries([{ credential: text }]);
    } else if (hasSeveralRows(text)) {
      fill(messages, notice("open", multipleRowsMessage));
    } else if (ranges) {
      onQueries([{ ranges }]);
    } else {
      switchToTyping(text);
    }
  }

  // An identifier may be incomplete, so the user finishes it. The scanner clears the field after
  // onScan returns.
  function switchToTyping(text) {
    stopScanning();
    isScanning = false;
    input.placeholder = "";
    input.focus();
    queueMicrotask(() => (input.value = text));
  }

  input.addEventListener("click", () => isScanning && switchToTyping(""));

  // The field would join the lines.
  input.addEventListener("paste", (event) => {
    if (hasSeveralRows(event.clipboardData.getData("text"))) {
      event.preventDefault();
      fill(messages, notice("open", multipleRowsMessage));
    }
  });

  function onsubmit(event) {
    event.preventDefault();
    const identifier = input.value.normalize("NFKC").replace(/\s/g, "");
    const ranges = parseRanges(input.value);
    if (isScanning || !identifier) {
      switchToTyping("");
    } else if (isCode(input.value)) {
      onQueries([{ credential: input.value }]);
    } else if (ranges) {
      onQueries([{ ranges }]);
    } else if (identifierPattern.test(identifier)) {
      onQueries([{ identifier }]);
    } else {
      fill(messages, notice("open", invalidIdentifierMessage));
    }
  }

  const label = h(
    "label",
    { for: "q" },
    t("查找证照 ", "Find a credential "),
    h("span.muted", t("拖入文件、扫码，或输入证照标识、台账中的摘要", "Drop files, scan, or enter an identifier or digests"))
  );
  const form = h(
    "form.scan",
    { onsubmit },
    h("div", label, input),
    h("button.button.primary", t("查找", "Find")),
    filePicker(t("选择文件", "Files"), { id: "files", multiple: true }, onQueries),
    h("span.workstation-only", filePicker(t("文件夹", "Folder"), { id: "folder", webkitdirectory: true }, onQueries))
  );
  return [form, messages];
}
