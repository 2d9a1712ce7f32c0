// The field that finds a credential. It takes scans without showing their text, and becomes
// editable for typing.

import { button, h } from "../lib/dom.js";
import { listenForScans } from "../lib/scanner.js";
import { t } from "../lib/text.js";
import { go } from "./screen.js";

// Returns the body of POST /v1/credentials/history for what was scanned or typed.
function queryOf(text) {
  if (/^H[TC]1:/.test(text)) {
    return { credential: text };
  }

  const plain = text.normalize("NFKC").replace(/\s/g, "");
  if (/^[0-9a-f]{32}$/i.test(plain)) {
    return { handle: plain };
  }

  return /^[0-9a-f]{64}$/.test(plain) ? { subject: plain } : { identifier: plain };
}

/** Creates the search form. It listens for scans until signal aborts. */
export function searchForm(signal) {
  const input = h("input", {
    id: "q",
    autocomplete: "off",
    placeholder: t("可以扫码了；手动输入请先点这里", "Scan now, or click here to type"),
  });
  const stop = listenForScans(input, {
    onScan: (text) => (queryOf(text).identifier ? edit(text) : go("credential", queryOf(text))),
  });
  signal.addEventListener("abort", stop);

  // An identifier may be incomplete, so the user finishes it. The scanner clears the field after
  // onScan returns.
  function edit(text) {
    stop();
    Object.assign(input, { readOnly: false, placeholder: "" }).focus();
    queueMicrotask(() => (input.value = text));
  }

  input.addEventListener("click", () => input.readOnly && edit(""));

  function onsubmit(event) {
    event.preventDefault();
    if (input.readOnly || !input.value.trim()) {
      edit("");
    } else {
      go("credential", queryOf(input.value));
    }
  }

  const label = h(
    "label",
    { for: "q" },
    t("查找证照 ", "Find a credential "),
    h("span.muted", t("扫码，或输入证照标识、状态编号", "Scan it, or type its identifier or handle"))
  );
  return h(
    "form.scan",
    { onsubmit },
    h("div", label, input),
    h("button.button.first", t("查找", "Find")),
    button(t("批量上传", "Upload a file"), () => go("upload"))
  );
}
