// The officer's requests. Every write is idempotent, so it is repeated until its outcome is known.

import { post } from "../check/verify.js";
import { api } from "../lib/api.js";
import { pause } from "../lib/parts.js";
import { authorized } from "../lib/session.js";

/** The response of GET /v1/authority. loadProfile replaces it. */
export let profile = {};

/**
 * Calls the API below /v1/. It posts json, if given. If the session has ended, it waits for the
 * user to sign in again.
 */
export const ask = (path, json, headers) => api(`../v1/${path}`, { json, headers, send: authorized });

/** Like ask, with a Blob as the body. */
export const askWithFile = (path, file) => post(`../v1/${path}`, file, { send: authorized });

/** Reads the profile again. */
export async function loadProfile() {
  const loaded = await ask("authority");
  profile = { name: loaded.authority, ...loaded };
}

/**
 * Returns { events, revision }: what the log needs so that event holds for the file of a query, and
 * the revision of the file's history.
 */
export async function draftFor({ file }, { kind, status, expires, corrects, reason, effective }) {
  const parameters = Object.entries({ kind, status, expires, corrects: corrects?.position });
  const query = new URLSearchParams(parameters.filter(([, value]) => value !== undefined));
  const { events, revision } = await askWithFile(`status-drafts?${query}`, file);
  return { events: events.map((e) => ({ reason, effective, ...e })), revision };
}

/** Returns for each event what it would do. */
export const preview = (events) => ask("status-previews", { authority: profile.authority, events });

/** Reports whether a request may succeed, or may have succeeded, despite an error. */
export const transient = ({ status }) => status === 0 || status === 408 || status === 429 || status >= 500;

/**
 * Repeats request() until the node accepts or rejects it, and calls onUnknown() before each
 * repetition.
 */
export async function persist(request, onUnknown) {
  const warn = (event) => event.preventDefault();
  addEventListener("beforeunload", warn);
  try {
    for (let wait = 500; ; wait = Math.min(2 * wait, 5000)) {
      try {
        return await request();
      } catch (error) {
        if (!transient(error)) {
          throw error;
        }
      }

      onUnknown();
      await pause(wait);
    }
  } finally {
    removeEventListener("beforeunload", warn);
  }
}

/**
 * Sends events under a key or a revision. It returns a proposal if approval is set, and a receipt
 * otherwise.
 */
export const declare = ({ events, approval, revision, key = revision }) =>
  ask(
    approval ? "status-proposals" : "status-batches",
    { authority: profile.authority, events, revision },
    { "Idempotency-Key": key }
  );
