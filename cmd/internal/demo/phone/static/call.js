// Sends requests to the demo and reports their results.

import { $, fill, notice } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";

/** Resolves a path relative to the demo's start page. */
export const demoURL = (path) => new URL(path, import.meta.url).href;

/** Returns the bytes of a base64 text. */
export const decodeBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));

/**
 * Returns the JSON body of a response. On failure it throws, and shows a notice until a later
 * request succeeds.
 */
export async function callDemo(method, path) {
  try {
    const response = await fetch(demoURL(path), { method });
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
