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

/**
 * Sends a request and returns its JSON body, or null for status 204. It throws an APIError unless
 * the status is 2xx. The options are those of fetch, and: json, a value to POST; timeout, in
 * milliseconds; send, a replacement for fetch.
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
  if (timeout) {
    init.signal = timeoutSignal(timeout);
  }

  let response;
  try {
    response = await send(path, init);
    if (response.ok) {
      return response.status === 204 ? null : await response.json();
    }
  } catch {
    throw new APIError(0);
  }

  throw new APIError(response.status, await response.json().catch(() => ({})));
}
