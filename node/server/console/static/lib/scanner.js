// Reads barcode scanners that press keys or insert text, and pasted text.
//
// Only an editable field receives inserted text. The first key of a scan makes it read-only, so that
// browsers bypass input methods. If one interferes, event.key is wrong but event.code still names
// the physical key, so both readings are kept. Spaces in a code stay: they are base45 digits.

import { t } from "./text.js";

const completeCodeDelayMs = 20; // idle time before a complete QR code is emitted without Enter
const incompleteCodeDelayMs = 120; // idle time before a code that seems incomplete is emitted
const scanTimeoutMs = 1500; // idle time that ends any scan
const refocusDelayMs = 3000; // how long a button keeps the focus while a result is shown
const maxScanLength = 65536;
const codePrefixPattern = /^H[TCR]1[:：]/i;

// The US layout, which scanners assume: each key's character without and with Shift.
const usKeyboardLayout = {
  Space: "  ",
  Minus: "-_",
  Equal: "=+",
  Semicolon: ";:",
  Period: ".>",
  Slash: "/?",
  Backquote: "`~",
  NumpadAdd: "++",
  NumpadSubtract: "--",
  NumpadMultiply: "**",
  NumpadDivide: "//",
  NumpadDecimal: "..",
};

for (const c of "ABCDEFGHIJKLMNOPQRSTUVWXYZ") {
  usKeyboardLayout[`Key${c}`] = c.toLowerCase() + c;
}

for (const d of "0123456789") {
  Object.assign(usKeyboardLayout, { [`Digit${d}`]: d + ")!@#$%^&*("[d], [`Numpad${d}`]: d + d });
}

/**
 * Undoes Caps Lock and full-width colons in a QR code's text. Other text, such as a province's own
 * code, is case-sensitive and is left unchanged.
 */
const normalize = (text) => (codePrefixPattern.test(text) ? text.toUpperCase().replaceAll("：", ":") : text);

function decodeKeys(keys) {
  const physicalText = keys.map((k) => k.physical ?? k.typed).join("");
  return normalize(
    codePrefixPattern.test(physicalText) || /^https?:\/\//.test(physicalText)
      ? physicalText
      : keys.map((k) => k.typed ?? k.physical).join("")
  );
}

/**
 * Reports whether a QR code's text is complete, meaning that its base45 (RFC 9285) holds a whole
 * zlib stream with the right checksum.
 */
async function isComplete(text) {
  if (!codePrefixPattern.test(text)) {
    return false;
  }

  try {
    const bytes = text.slice(4).match(/.{1,3}/g).flatMap((group) => {
      const n = [...group].reduceRight(
        (sum, c) => sum * 45 + "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:".indexOf(c),
        0
      );
      return group.length === 3 ? [n >> 8, n & 255] : [n];
    });

    await new Response(Uint8Array.from(bytes)).body
      .pipeThrough(new DecompressionStream("deflate"))
      .pipeTo(new WritableStream());
    return true;
  } catch {
    return false;
  }
}

/**
 * Listens for scans anywhere on the page, unless another text field has the focus. field shows only
 * how many characters have been received. It calls onStart() at the first character, and then
 * onScan(text, { inputMethod }), or onCancel() for a stray key, Escape, or Enter with nothing read.
 * If a scanner pauses in the middle of a code, onScan is called with the partial text and later
 * with the full text. The returned function stops listening.
 */
export function listenForScans(field, { onStart, onScan, onCancel }) {
  let keys = [];
  let sentKeyCount = 0; // how many of the keys onScan has seen
  let timer, animationFrame;
  let isSuffixExpected = false;
  field.readOnly = false;
  field.inputMode = "none"; // Suppress the on-screen keyboard.

  function showCount() {
    cancelAnimationFrame(animationFrame); // A late frame would erase what the caller put into the field.
    animationFrame = 0;
    const isReading = field.classList.toggle("reading", keys.length > sentKeyCount);
    field.value = isReading ? t(`正在读取，已收到 ${keys.length} 个字符`, `Reading: ${keys.length} characters`) : "";
  }

  function reset() {
    clearTimeout(timer);
    [keys, sentKeyCount] = [[], 0];
    isSuffixExpected = false;
    field.readOnly = false;
    showCount();
  }

  // A scanner may send Enter after a paste, and a CR LF suffix arrives as two Enter keys.
  function expectSuffix() {
    isSuffixExpected = true;
    timer = setTimeout(() => (isSuffixExpected = false), scanTimeoutMs);
  }

  function emitScan() {
    if (keys.length === sentKeyCount) {
      return;
    }

    if (/^H[TCR]1:/.test(decodeKeys(keys.slice(sentKeyCount, sentKeyCount + 4)))) {
      keys = keys.slice(sentKeyCount); // A new credential has started.
    }

    sentKeyCount = keys.length;
    showCount();
    if (keys.length < 4) {
      onCancel?.();
    } else {
      onScan(decodeKeys(keys), { inputMethod: keys.some((k) => !k.typed || k.typed > "~") });
    }
  }

  function finishScan() {
    emitScan();
    reset();
  }

  async function emitIfComplete() {
    const scheduledTimer = (timer = setTimeout(handlePause, incompleteCodeDelayMs - completeCodeDelayMs));
    if ((await isComplete(decodeKeys(keys.slice(sentKeyCount)))) && timer === scheduledTimer) {
      emitScan();
    }
  }

  function handlePause() {
    if (codePrefixPattern.test(decodeKeys(keys))) {
      emitScan();
    }

    timer = setTimeout(finishScan, scanTimeoutMs - incompleteCodeDelayMs);
  }

  function addKey(key) {
    if (keys.length === sentKeyCount) {
      field.focus();
      onStart?.();
    }

    if (keys.length < maxScanLength) {
      keys.push(key);
    }

    if (field.readOnly) {
      animationFrame ||= requestAnimationFrame(showCount);
    }

    clearTimeout(timer);
    timer = setTimeout(emitIfComplete, completeCodeDelayMs);
  }

  function onKeyDown(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) {
      return;
    }

    const key = {
      physical: usKeyboardLayout[event.code]?.[+event.shiftKey],
      typed: event.key.length === 1 ? event.key : undefined,
    };
    const isKey = (name) => event.key === name || event.code.endsWith(name);
    if (isKey("Escape") && keys.length > 0) {
      reset();
      onCancel?.();
    } else if ((isKey("Enter") || isKey("Tab")) && keys.length > 0) {
      event.preventDefault();
      finishScan();
      expectSuffix();
    } else if (isKey("Enter") && !isSuffixExpected && !event.target.matches?.("a, button, summary")) {
      onCancel?.(); // The text of a scan may have been lost.
    } else if ((key.physical ?? key.typed) && (keys.length > 0 || event.key !== " ")) {
      // A leading space is ignored, because the space bar also presses buttons.
      event.preventDefault();
      field.readOnly ||= keys.length === 0;
      addKey(key);
    }
  }

  function onInput(event) {
    if (event.target !== field || field.readOnly) {
      return;
    }

    if (event.isComposing) {
      clearTimeout(timer);
      onStart?.();
      return;
    }

    const text = keys.length > 0 ? field.value : field.value.trimStart();
    field.value = "";
    for (const typed of text) {
      addKey({ typed });
    }
  }

  // Handles text that is inserted while a button or the page has the focus.
  function onBeforeInput(event) {
    if (event.target === field || !event.data) {
      return;
    }

    event.preventDefault();
    for (const typed of event.data.trimStart()) {
      addKey({ typed });
    }
  }

  // Inserted text may be lost unless the field has the focus.
  function onClick(event) {
    const isPointerClick = event.detail > 0;
    if (isPointerClick && !String(getSelection()) && !isOtherInput(document.activeElement)) {
      field.focus({ preventScroll: true });
    }
  }

  function onPaste(event) {
    const text = event.clipboardData.getData("text").replace(/[\r\n\t]+$/, "");
    if (!text || event.clipboardData.files.length > 0) {
      return;
    }

    event.preventDefault();
    reset();
    expectSuffix();
    onStart?.();
    onScan(normalize(text), { inputMethod: false });
  }

  const isOtherInput = (target) => target !== field && target.matches?.(":read-write, select, dialog[open] *");
  const handlers = {
    keydown: onKeyDown,
    paste: onPaste,
    click: onClick,
    beforeinput: onBeforeInput,
    input: onInput,
    compositionend: onInput,
  };
  const listener = (event) => isOtherInput(event.target) || handlers[event.type](event);
  for (const type in handlers) {
    document.addEventListener(type, listener);
  }

  return () => {
    for (const type in handlers) {
      document.removeEventListener(type, listener);
    }

    field.inputMode = "";
    reset();
  };
}

/**
 * Prevents the result in container from being mistaken for the next person's. Some systems deliver
 * inserted text only to a text field, so the page cannot notice a scan while anything else has the
 * focus. The focus therefore returns to field as early as possible, and the result is covered until
 * then.
 */
export function guardResult(field, container) {
  const root = document.documentElement;
  const coverText = t(
    "扫码已暂停，点击此处继续。如果刚才扫过码，请重新扫描。",
    "Scanning is paused. Click here to resume, and repeat any scan that you just made."
  );
  root.style.setProperty("--paused-text", JSON.stringify(coverText));
  let refocusTimer;

  const canMissScan = () => document.activeElement !== field && !document.activeElement.matches(":read-write");

  function refocus() {
    if (canMissScan() && container.querySelector(".verdict, .receipt")) {
      field.focus({ preventScroll: true });
    }

    root.classList.toggle("scan-paused", canMissScan());
  }

  function refocusUnlessSelecting() {
    if (!String(getSelection()) && !document.activeElement.matches("select")) {
      refocus();
    }
  }

  // The focus must not rest on a button, because the Enter of a missed scan would press it.
  for (const type of ["focusin", "focusout"]) {
    document.addEventListener(type, () => {
      root.classList.toggle("scan-paused", canMissScan());
      clearTimeout(refocusTimer);
      refocusTimer = setTimeout(refocusUnlessSelecting, refocusDelayMs);
    });
  }

  // Unlike a click on text, a click on the cover does not clear the selection.
  document.addEventListener("pointerdown", ({ target }) => {
    if (target.matches(".scan-paused .face, .scan-paused .result")) {
      getSelection().removeAllRanges();
    }
  });

  document.addEventListener("click", ({ target }) => target.closest("button, summary") && refocus());
  document.addEventListener("pointerup", refocusUnlessSelecting); // Scroll bars and disabled buttons send no click.
  document.addEventListener("keyboardreleased", refocus); // Sent when a PDF viewer loses the focus.
  new MutationObserver(refocus).observe(container, { childList: true }); // A new result is never covered.

  // Not every browser sends an event when the focused element is removed.
  const removalObserver = new MutationObserver(
    () => document.activeElement === document.body && refocusUnlessSelecting()
  );
  removalObserver.observe(container.parentElement, { childList: true, subtree: true });
}
