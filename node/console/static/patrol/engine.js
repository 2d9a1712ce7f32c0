// Calls the verdict code in its worker.

/** An error whose code is a refusal code of package trust, or one of engine, network, busy and storage. */
export class Failure extends Error {
  constructor(code, detail = code) {
    super(detail);
    this.code = code;
  }
}

let worker;
let broken = false;

/** Calls a function of cmd/hutong-wasm and returns its value. It throws a Failure. Calls run in order. */
export function call(name, argument = {}) {
  worker ??= Object.assign(new Worker(new URL("worker.js", import.meta.url)), { onerror: () => (broken = true) });
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Failure("engine"));
    if (broken) return fail();
    worker.addEventListener("error", fail);
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => {
      worker.removeEventListener("error", fail);
      port1.close();
      if (data.code) reject(new Failure(data.code, data.detail));
      else resolve(data.value);
    };
    worker.postMessage({ name, argument }, [port2]);
  });
}
