// Sends requests to the demo and reports their results.

import { $, button, fill, notice } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";

/**
 * Returns the JSON body of a response. On failure it throws, and shows a notice until a later
 * request succeeds.
 */
export async function callDemo(method, path) {
  try {
    const response = await fetch(path, { method });
    if (!response.ok) {
      throw new Error(await response.text());
    }

    fill($("#problem"));
    return await response.json();
  } catch (error) {
    if (!$("#problem .notice")) {
      fill(
        $("#problem"),
        notice("open", t("演示程序没有响应，请确认其仍在运行。", "The demo is not responding. Is it still running?"))
      );
    }

    throw error;
  }
}

/**
 * Runs step now, and again one second after each run. Errors are ignored because callDemo has
 * already shown them.
 */
export function repeatEverySecond(step) {
  step().catch(() => {}).then(() => setTimeout(repeatEverySecond, 1000, step));
}

/**
 * Returns a button that copies getText(). If the browser refuses, it offers the text in a dialog.
 */
export function copyButton(label, getText) {
  const element = button(label, async () => {
    await navigator.clipboard.writeText(getText()).catch(() => prompt(label, getText()));
    fill(element, t("已复制", "Copied"));
    setTimeout(fill, 2000, element, label);
  });

  return element;
}
