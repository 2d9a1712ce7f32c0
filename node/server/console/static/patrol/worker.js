// Runs the verifier (cmd/hutong-wasm) in a worker, because the page would otherwise freeze while a
// photo is read. wasm_exec.js and verdict.wasm are built, and not in this folder: see verifier.go.

importScripts("wasm_exec.js");

// The verifier keeps the parts of its pack in the page's store.
const storeProxy = (method) => (...args) =>
  new Promise((resolve, reject) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => {
      port1.close();
      (data.failed ? reject : resolve)(data.value);
    };

    postMessage({ method, args }, [port2]);
  });

self.hutongStore = { get: storeProxy("get"), put: storeProxy("put") };

const go = new Go();

const verifierReady = WebAssembly.instantiateStreaming(fetch("verdict.wasm"), go.importObject).then(({ instance }) => {
  go.run(instance); // This defines the global hutong and keeps running.
});

const pendingPorts = new Set(); // the ports of unanswered calls
const respond = (port, message) => pendingPorts.delete(port) && port.postMessage(message);
go.exit = () => pendingPorts.forEach((port) => respond(port, { code: "engine", detail: "the verifier has exited" }));

onmessage = async ({ data: { name, argument }, ports: [port] }) => {
  pendingPorts.add(port);
  try {
    await verifierReady;
    hutong[name](argument, (text) => respond(port, JSON.parse(text)));
  } catch (error) {
    respond(port, { code: "engine", detail: error.message });
  }
};
