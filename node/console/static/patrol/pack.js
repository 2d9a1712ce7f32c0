// Downloads, stores and uses the offline pack (docs/formats/offline-pack.md). Credentials are never stored.

import { deadline } from "../lib/api.js";
import { saveSetting, setting } from "../lib/text.js";
import { call, Failure } from "./engine.js";
import { keep } from "./records.js";
import { storeOf } from "./store.js";

const maxFile = 64 << 20; // More is not read into memory; the verdict code has a lower limit.
const downloadTimeout = 10 * 60_000;

let held = null; // { choice, received, latest } of the pack in use

const now = () => Math.floor(Date.now() / 1000);

// Returns a pack.Clock. It records the highest reading, so that setting the clock back cannot make data younger.
function readClock() {
  held.latest = Math.max(held.latest, now());
  saveSetting("patrol-clock", held.latest);
  return { now: now(), received: held.received, latest: held.latest };
}

const transact = storeOf("patrol", "packs");

/** Returns the chosen provinces, as in POST /v1/offline-pack, or null without a pack. */
export const chosen = () => held?.choice ?? null;

/** Returns the pack.Summary at this moment, or null without a pack. */
export const summary = async () => held && call("summary", { clock: readClock() });

const bytesOf = async (blob) => new Uint8Array(await blob.slice(0, maxFile).arrayBuffer());

/** Returns the verdict on a Blob. The only option is validAt (seconds since 1970). */
export const judge = async (blob, options) => call("judge", { ...options, bytes: await bytesOf(blob), clock: readClock() });

/** Returns what POST /v1/verify/pages/{page} would. It throws unless the record of the disclosure is on disk. */
export async function show(blob, page) {
  const { shown, record } = await call("show", { bytes: await bytesOf(blob), page, clock: readClock() });
  if (record) await keep(record);
  return shown;
}

/** Tells whether a camera's frame shows a code. */
export const sight = async (frame) => call("sight", { bytes: new Uint8Array(await frame.arrayBuffer()) });

/** Starts the verdict code, and verifies the stored pack again if there is one. */
export async function restore() {
  await call("forget");
  const stored = await transact((packs) => packs.get("current"));
  if (!stored) return;
  await call("stage", { bytes: stored.bytes });
  await call("commit");
  held = { choice: stored.choice, received: stored.received, latest: Number(setting("patrol-clock")) || 0 };
}

// A node reads a long log in parts, and answers "busy" until the last one.
async function download(request, signal = deadline(downloadTimeout)) {
  const response = await fetch("../v1/offline-pack", {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(request), credentials: "omit", signal,
  }).catch(() => Promise.reject(new Failure("network")));
  if (!response.ok && (await response.json().catch(() => null))?.code === "busy") {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return download(request, signal);
  }
  if (!response.ok) throw new Failure(response.status === 413 ? "too-large" : "busy");
  const received = now(); // before the body, which may take minutes
  const body = await response.arrayBuffer().catch(() => Promise.reject(new Failure("malformed")));
  return { received, bytes: new Uint8Array(body) };
}

/** Replaces the pack. The old one stays in use unless the new one is complete, verified and stored. Calls must not overlap. */
export async function update(choice) {
  const { bytes, received } = await download({ provinces: choice, nationalList: (await summary())?.nationalList });
  await call("stage", { bytes });
  await transact((packs) => packs.put({ bytes, choice, received }, "current"));
  const committed = call("commit");
  held = { choice, received, latest: received }; // now, because all later calls see the new pack
  readClock();
  await committed;
  navigator.storage?.persist?.(); // asks the browser not to evict the data
}

/** Removes the pack, and with it the national list that later packs must continue. */
export async function remove() {
  await transact((packs) => packs.clear());
  held = null;
  await call("forget");
}
