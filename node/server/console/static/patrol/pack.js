// Downloads, stores and uses the offline pack (docs/formats/offline-pack.md). Credentials are never
// stored.

import { loadSetting, saveSetting } from "../lib/text.js";
import { downloadPack } from "./download.js";
import { callVerifier } from "./engine.js";
import * as parts from "./parts.js";
import { storeRecord } from "./records.js";

const maxFileBytes = 64 << 20; // More is not read into memory; the verifier has a lower limit.

let activePack = null; // { choice, received, latest, isCorrupt }

const nowSeconds = () => Math.floor(Date.now() / 1000);

// Returns a pack.Clock. It records the highest reading, so that setting the clock back cannot make
// the data appear more recent.
function readClock() {
  activePack.latest = Math.max(activePack.latest, nowSeconds());
  saveSetting("patrol-clock", activePack.latest);
  return { now: nowSeconds(), received: activePack.received, latest: activePack.latest };
}

/** Returns the chosen provinces, as in POST /v1/offline-pack, or null without a pack. */
export const selectedProvinces = () => activePack?.choice ?? null;

/** Returns the pack.Summary at this moment, or null without a pack. */
export const loadSummary = async () => activePack && callVerifier("summary", { clock: readClock() });

const readBytes = async (blob) => new Uint8Array(await blob.slice(0, maxFileBytes).arrayBuffer());

/**
 * Reports whether a part of the pack is known to be missing or corrupt. An update repairs the pack.
 */
export const isCorrupt = () => Boolean(activePack?.isCorrupt);

// Calls a function of the verifier that may read parts.
async function callWithPack(name, blob, options) {
  const bytes = await readBytes(blob);
  const packAtStart = activePack;
  try {
    return await callVerifier(name, { ...options, bytes, clock: readClock() });
  } catch (error) {
    if (error.code !== "damaged") {
      throw error;
    }

    if (activePack && activePack !== packAtStart) {
      return callWithPack(name, blob, options); // An update has deleted the part meanwhile.
    }

    packAtStart.isCorrupt = true;
    throw error;
  }
}

/** Returns the verdict on a Blob. The only option is validAt (seconds since 1970). */
export const judge = (blob, options) => callWithPack("judge", blob, options);

/**
 * Returns what POST /v1/verify/pages/{page} would. It throws unless the record of the disclosure is
 * on disk.
 */
export async function disclosePage(blob, page) {
  const { shown, record } = await callWithPack("show", blob, { page });
  if (record) {
    await storeRecord(record);
  }

  return shown;
}

/** Reports whether a camera's frame shows a code. */
export const detectCodes = async (frame) => callVerifier("sight", { bytes: new Uint8Array(await frame.arrayBuffer()) });

/** Starts the verifier, and opens the stored pack if there is one. */
export async function openStoredPack() {
  const [storedPack, storedNames] = await Promise.all(
    [parts.loadCurrentPack(), parts.listNames(), callVerifier("forget")]
  );
  if (!storedPack) {
    return;
  }

  await callVerifier("reopen", { bytes: storedPack.bytes });
  const hasMissingParts = storedPack.uses.some((name) => !storedNames.includes(name));
  activePack = {
    choice: storedPack.choice,
    received: storedPack.received,
    latest: Number(loadSetting("patrol-clock")) || 0,
    isCorrupt: hasMissingParts,
  };
}

// Verifies a manifest, and returns the names that its pack uses. The verifier stores an index of
// each new trust list.
async function stageManifest(bytes, onProgress) {
  let listCount = 0;
  const onStored = () => onProgress(++listCount);
  document.addEventListener("stored", onStored);
  return callVerifier("stage", { bytes }).finally(() => document.removeEventListener("stored", onStored));
}

async function replacePack(choice, progress) {
  const { bytes, received } = await downloadPack(
    { provinces: choice, nationalList: (await loadSummary())?.nationalList },
    progress.onDownloaded,
    progress.onWaiting
  );
  const usedNames = await stageManifest(bytes, progress.onVerified);
  await parts.replaceCurrentPack({ bytes, choice, received, uses: usedNames });
  const committed = callVerifier("commit");
  // Switch without waiting for the commit, because all later calls already see the new pack.
  activePack = { choice, received, latest: received };
  readClock();
  await committed;
}

const noProgress = { onDownloaded() {}, onVerified() {}, onWaiting() {} };

/**
 * Replaces the pack. The old one stays in use unless the new one is complete, verified and stored.
 * Calls must not overlap. progress.onDownloaded gets the bytes that are stored and those of the
 * pack; progress.onVerified gets the number of new trust lists so far; progress.onWaiting is called
 * while the node prepares the pack. Each is optional.
 */
export async function update(choice, progress) {
  try {
    await replacePack(choice, { ...noProgress, ...progress });
  } catch (error) {
    // The next try needs only the missing parts.
    const isResumable = ["network", "busy", "malformed", "damaged"].includes(error.code);
    if (!isResumable) {
      await parts.prune().catch(() => {});
    }

    throw error;
  }

  await parts.prune().catch(() => {}); // The next update tries again.
  navigator.storage?.persist?.(); // asks the browser not to evict the data
}

/** Removes the pack, and with it the national list that later packs must descend from. */
export async function remove() {
  await parts.clear();
  activePack = null;
  await callVerifier("forget");
}
