// Calls the node's HTTP API (docs/integrate/http.md). A proxy may serve the node under a path, so
// addresses are relative to the page.

import { language } from "./text.js";

/** The node's URL, as it would be passed to a command's --node flag. */
export const nodeAddress = new URL("..", location).href.slice(0, -1);

/**
 * A failed request. status is 0 if no complete response was received. problem is the RFC 9457 body,
 * or {}.
 */
export class APIError extends Error {
  constructor(status, problem = {}) {
    super(problem.detail ?? problem.title ?? `HTTP ${status}`);
    this.status = status;
    this.problem = problem;
  }
}

/** Returns an AbortSignal that aborts after a number of milliseconds. */
export function timeoutSignal(ms) {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), ms);
  return controller.signal;
}

// A response has no overall time limit: its timeout restarts after this many bytes.
const stepBytes = 64 * 1024;

// Returns the text of a response, and calls onStep after each stepBytes.
async function readText(response, onStep) {
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let text = "";
  let bytesInStep = 0;
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    text += decoder.decode(chunk.value, { stream: true });
    bytesInStep += chunk.value.length;
    if (bytesInStep >= stepBytes) {
      bytesInStep %= stepBytes;
      onStep();
    }
  }

  return text + decoder.decode();
}

/**
 * Sends a request and returns its JSON body, or null for status 204. It throws an APIError unless
 * the status is 2xx. The options are those of fetch, and: json, a value to POST; timeout, the
 * milliseconds without progress; send, a replacement for fetch.
 */
export async function api(path, { json, timeout, send = fetch, ...init } = {}) {
  if (json !== undefined) {
    init = {
      method: "POST",
      ...init,
      body: JSON.stringify(json),
      headers: { "Content-Type": "application/json", ...init.headers },
    };
  }

  init.headers = { "Accept-Language": language, ...init.headers };
  const controller = new AbortController();
  let timer;
  const restartTimeout = () => {
    clearTimeout(timer);
    timer = timeout && setTimeout(() => controller.abort(), timeout);
  };
  if (timeout) {
    init.signal = controller.signal;
    restartTimeout();
  }

  let response;
  try {
    response = await send(path, init);
    if (response.ok) {
      return response.status === 204 ? null : JSON.parse(await readText(response, restartTimeout));
    }
  } catch {
    throw new APIError(0);
  }

  throw new APIError(response.status, await response.json().catch(() => ({})));
}
