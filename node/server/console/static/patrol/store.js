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
export const transactionRunner = (databaseName, storeName, options) => (makeRequest) =>
  new Promise((resolve, reject) => {
    const fail = () => reject(new Failure("storage"));
    const openRequest = indexedDB.open(databaseName);
    openRequest.onerror = fail;
    openRequest.onupgradeneeded = () => openRequest.result.createObjectStore(storeName, options);
    openRequest.onsuccess = () => {
      const transaction = openRequest.result.transaction(storeName, "readwrite", { durability: "strict" });
      transaction.onabort = fail;
      try {
        const request = makeRequest(transaction.objectStore(storeName));
        transaction.oncomplete = () => resolve(request.result);
      } catch {
        transaction.abort();
      }

      openRequest.result.close();
    };
  });
