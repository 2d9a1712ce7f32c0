// Downloads, stores and uses the offline pack (docs/formats/offline-pack.md). Credentials are never
// stored.

import { saveSetting, setting } from "../lib/text.js";
import { download } from "./download.js";
import { call } from "./engine.js";
import * as parts from "./parts.js";
import { keep } from "./records.js";

const maxFile = 64 << 20; // More is not read into memory; the verdict code has a lower limit.

let held = null; // { choice, received, latest, damaged } of the pack in use

const now = () => Math.floor(Date.now() / 1000);

// Returns a pack.Clock. It records the highest reading, so that setting the clock back cannot make
// data younger.
function readClock() {
  held.latest = Math.max(held.latest, now());
  saveSetting("patrol-clock", held.latest);
  return { now: now(), received: held.received, latest: held.latest };
}

/** Returns the chosen provinces, as in POST /v1/offline-pack, or null without a pack. */
export const chosen = () => held?.choice ?? null;

/** Returns the pack.Summary at this moment, or null without a pack. */
export const summary = async () => held && call("summary", { clock: readClock() });

const bytesOf = async (blob) => new Uint8Array(await blob.slice(0, maxFile).arrayBuffer());

/** Tells whether a part of the pack is known to be missing. An update mends that. */
export const damaged = () => Boolean(held?.damaged);

// Calls a function of the verdict code that may read parts.
async function use(name, blob, options) {
  const bytes = await bytesOf(blob);
  const pack = held;
  try {
    return await call(name, { ...options, bytes, clock: readClock() });
  } catch (error) {
    if (error.code !== "damaged") {
      throw error;
    }

    if (held && held !== pack) {
      return use(name, blob, options); // An update has deleted the part meanwhile.
    }

    pack.damaged = true;
    throw error;
  }
}

/** Returns the verdict on a Blob. The only option is validAt (seconds since 1970). */
export const judge = (blob, options) => use("judge", blob, options);

/**
 * Returns what POST /v1/verify/pages/{page} would. It throws unless the record of the disclosure is
 * on disk.
 */
export async function show(blob, page) {
  const { shown, record } = await use("show", blob, { page });
  if (record) {
    await keep(record);
  }

  return shown;
}

/** Tells whether a camera's frame shows a code. */
export const sight = async (frame) => call("sight", { bytes: new Uint8Array(await frame.arrayBuffer()) });

/** Starts the verdict code, and opens the stored pack if there is one. */
export async function restore() {
  const [stored, names] = await Promise.all([parts.current(), parts.names(), call("forget")]);
  if (!stored) {
    return;
  }

  await call("reopen", { bytes: stored.bytes });
  const lacks = stored.uses.some((name) => !names.includes(name));
  held = {
    choice: stored.choice,
    received: stored.received,
    latest: Number(setting("patrol-clock")) || 0,
    damaged: lacks,
  };
}

// Verifies a manifest, and returns the names that its pack uses. The verdict code stores an index
// of each new trust list.
async function stage(bytes, onProgress) {
  let lists = 0;
  const count = () => onProgress(++lists);
  document.addEventListener("stored", count);
  return call("stage", { bytes }).finally(() => document.removeEventListener("stored", count));
}

async function replace(choice, progress) {
  const { bytes, received } = await download(
    { provinces: choice, nationalList: (await summary())?.nationalList },
    progress.downloaded,
    progress.waiting
  );
  const uses = await stage(bytes, progress.verified);
  await parts.replace({ bytes, choice, received, uses });
  const committed = call("commit");
  held = { choice, received, latest: received }; // now, because all later calls see the new pack
  readClock();
  await committed;
}

const silently = { downloaded() {}, verified() {}, waiting() {} };

/**
 * Replaces the pack. The old one stays in use unless the new one is complete, verified and stored.
 * Calls must not overlap. progress.downloaded gets the bytes that are stored and those of the pack;
 * progress.verified gets the number of new trust lists so far; progress.waiting is called while the
 * node prepares the pack. Each is optional.
 */
export async function update(choice, progress) {
  try {
    await replace(choice, { ...silently, ...progress });
  } catch (error) {
    // The next try needs only the missing parts.
    const resumable = ["network", "busy", "malformed", "damaged"].includes(error.code);
    if (!resumable) {
      await parts.prune().catch(() => {});
    }

    throw error;
  }

  await parts.prune().catch(() => {}); // The next update tries again.
  navigator.storage?.persist?.(); // asks the browser not to evict the data
}

/** Removes the pack, and with it the national list that later packs must continue. */
export async function remove() {
  await parts.clear();
  held = null;
  await call("forget");
}
