// The stored pack. Parts and indexes are stored under their hexadecimal names. The record "current"
// has the signed manifest and the names that it uses. An update adds parts beside the old ones, and
// then replaces that record, so an interruption at any point loses nothing. All functions throw a
// Failure.

import { transactionRunner } from "./store.js";

const transact = transactionRunner("patrol", "packs");
const currentPackKey = "current";

/** Returns the Uint8Array with this name, or undefined. */
export const get = (name) => transact((store) => store.get(name));

/** Stores a Uint8Array. It then fires the event "stored" at the document. */
export async function put(name, bytes) {
  await transact((store) => store.put(bytes, name));
  document.dispatchEvent(new Event("stored"));
}

/** Deletes a corrupt part. */
export const remove = (name) => transact((store) => store.delete(name));

/** Returns the names of all parts and indexes. */
export const listNames = async () =>
  (await transact((store) => store.getAllKeys())).filter((name) => name !== currentPackKey);

/** Returns the record of the pack in use, or undefined. */
export const loadCurrentPack = () => get(currentPackKey);

/**
 * Replaces the record of the pack in use. It fails if a part in pack.uses is missing, for example
 * because another tab has just pruned the store.
 */
export const replaceCurrentPack = (pack) =>
  transact((store) => {
    store.getAllKeys().onsuccess = ({ target }) => {
      const storedNames = new Set(target.result);
      if (!pack.uses.every((name) => storedNames.has(name))) {
        store.transaction.abort();
      }
    };

    return store.put(pack, currentPackKey);
  });

/** Deletes everything that the pack in use does not need. */
export const prune = () =>
  transact((store) => {
    const [packRequest, keysRequest] = [store.get(currentPackKey), store.getAllKeys()];
    keysRequest.onsuccess = () => {
      const usedNames = new Set(packRequest.result?.uses).add(currentPackKey);
      for (const name of keysRequest.result.filter((name) => !usedNames.has(name))) {
        store.delete(name);
      }
    };

    return keysRequest;
  });

/** Deletes everything. */
export const clear = () => transact((store) => store.clear());
