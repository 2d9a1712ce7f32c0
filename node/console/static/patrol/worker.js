// Runs the verdict code (cmd/hutong-wasm) beside the page, which would otherwise freeze while a photo is read.
// wasm_exec.js and verdict.wasm are built, and not in this folder: see verifier.go.

importScripts("wasm_exec.js");

const go = new Go();
const started = WebAssembly.instantiateStreaming(fetch("verdict.wasm"), go.importObject).then(({ instance }) => {
  go.run(instance); // defines hutong, and never ends
});

onmessage = async ({ data: { name, argument }, ports: [port] }) => {
  try {
    await started;
    port.postMessage(JSON.parse(hutong[name](argument)));
  } catch (error) {
    port.postMessage({ code: "engine", detail: error.message });
  }
};
