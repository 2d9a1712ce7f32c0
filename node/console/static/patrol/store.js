// The offline page's databases. Each has one object store.

import { Failure } from "./engine.js";

/** Returns a function that runs one request on a store, and resolves when its effect is on disk. It throws a Failure. */
export const storeOf = (database, store, options) => (makeRequest) => new Promise((resolve, reject) => {
  const fail = () => reject(new Failure("storage"));
  const opening = indexedDB.open(database);
  opening.onerror = fail;
  opening.onupgradeneeded = () => opening.result.createObjectStore(store, options);
  opening.onsuccess = () => {
    const transaction = opening.result.transaction(store, "readwrite", { durability: "strict" });
    transaction.onabort = fail;
    try {
      const request = makeRequest(transaction.objectStore(store));
      transaction.oncomplete = () => resolve(request.result);
    } catch {
      fail();
    }
    opening.result.close();
  };
});
