// Calls the verifier in its worker.

import * as parts from "./parts.js";
import { Failure } from "./store.js";

let worker;
let hasWorkerFailed = false;

// Serves the worker's requests to the store.
async function onmessage({ data: { method, args }, ports: [port] }) {
  port.postMessage(await parts[method](...args).then((value) => ({ value }), () => ({ failed: true })));
}

/**
 * Calls a function of cmd/hutong-wasm and returns its value. It throws a Failure. Calls start in
 * order, but may end in another.
 */
export function callVerifier(name, argument = {}) {
  worker ??= Object.assign(new Worker(new URL("worker.js", import.meta.url)), {
    onmessage,
    onerror: () => (hasWorkerFailed = true),
  });
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Failure("engine"));
    if (hasWorkerFailed) {
      return fail();
    }

    worker.addEventListener("error", fail);
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = async ({ data }) => {
      worker.removeEventListener("error", fail);
      port1.close();
      if (data.part) {
        await parts.remove(data.part).catch(() => {}); // The next update will fetch the part again.
      }

      if (data.code) {
        reject(new Failure(data.code, data.detail));
      } else {
        resolve(data.value);
      }
    };

    worker.postMessage({ name, argument }, [port2]);
  });
}
