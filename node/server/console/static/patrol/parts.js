// The stored pack. Parts and indexes lie under their hexadecimal names. The record "current" has
// the signed manifest and the names that it uses. An update adds parts beside the old ones, and
// then replaces that record, so an interruption at any point loses nothing. All functions throw a
// Failure.

import { storeOf } from "./store.js";

const transact = storeOf("patrol", "packs");
const record = "current";

/** Returns the Uint8Array with this name, or undefined. */
export const get = (name) => transact((store) => store.get(name));

/** Stores a Uint8Array. It then fires the event "stored" at the document. */
export async function put(name, bytes) {
  await transact((store) => store.put(bytes, name));
  document.dispatchEvent(new Event("stored"));
}

/** Deletes a damaged part. */
export const drop = (name) => transact((store) => store.delete(name));

/** Returns the names of all parts and indexes. */
export const names = async () => (await transact((store) => store.getAllKeys())).filter((name) => name !== record);

/** Returns the record of the pack in use, or undefined. */
export const current = () => get(record);

/**
 * Replaces that record, unless one of pack.uses is missing, as when another tab has just cleaned up.
 */
export const replace = (pack) =>
  transact((store) => {
    store.getAllKeys().onsuccess = ({ target }) => {
      const stored = new Set(target.result);
      if (!pack.uses.every((name) => stored.has(name))) {
        store.transaction.abort();
      }
    };

    return store.put(pack, record);
  });

/** Deletes all that the pack in use does not need. */
export const prune = () =>
  transact((store) => {
    const [pack, all] = [store.get(record), store.getAllKeys()];
    all.onsuccess = () => {
      const used = new Set(pack.result?.uses).add(record);
      for (const name of all.result.filter((name) => !used.has(name))) {
        store.delete(name);
      }
    };

    return all;
  });

/** Deletes everything. */
export const clear = () => transact((store) => store.clear());
