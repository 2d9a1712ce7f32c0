// The offline page's databases. Each has one object store.

/**
 * An error whose code is a refusal code of package trust, or one of engine, network, busy, storage
 * and damaged.
 */
export class Failure extends Error {
  constructor(code, detail = code) {
    super(detail);
    this.code = code;
  }
}

/**
 * Returns a function that runs a transaction on a store, and resolves to its request's result when
 * all is on disk. It throws a Failure.
 */
export const storeOf = (database, store, options) => (makeRequest) =>
  new Promise((resolve, reject) => {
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
        transaction.abort();
      }

      opening.result.close();
    };
  });
