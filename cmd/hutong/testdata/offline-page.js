// Runs the WebAssembly program of the offline page as node/server/console/static/patrol does, but
// in Node.js. It opens the pack of its last run, updates it from a node, and prints the verdicts on
// the files in the form of `hutong verify -o json`.
//
//   node offline-page.js VERIFIER-DIRECTORY NODE-URL STATE-FILE FILE...

const fs = require("fs");
const { brotliDecompressSync } = require("zlib");

const [verifier, url, stateFile, ...files] = process.argv.slice(2);
const state = fs.existsSync(stateFile) ? JSON.parse(fs.readFileSync(stateFile)) : { parts: {} };
const decode = (text) => text && new Uint8Array(Buffer.from(text, "base64"));

globalThis.crypto ??= require("crypto").webcrypto;

globalThis.hutongStore = {
  get: async (name) => decode(state.parts[name]),
  put: async (name, bytes) => (state.parts[name] = Buffer.from(bytes).toString("base64")),
};

require(`${verifier}/wasm_exec.js`);

async function call(name, argument = {}) {
  const answer = JSON.parse(await new Promise((resolve) => hutong[name](argument, resolve)));
  if (answer.code) {
    throw new Error(`${name}: ${answer.code}: ${answer.detail}`);
  }

  return answer.value;
}

async function main() {
  const go = new Go();
  const program = brotliDecompressSync(fs.readFileSync(`${verifier}/verdict.wasm.br`));
  go.run((await WebAssembly.instantiate(program, go.importObject)).instance); // defines hutong, and never ends
  if (state.manifest) {
    await call("reopen", { bytes: decode(state.manifest) });
  }

  const provinces = [{ province: "310000" }, { province: "330000" }];
  const response = await fetch(`${url}/v1/offline-pack`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ provinces, nationalList: state.nationalList, have: Object.keys(state.parts) }),
  });
  if (!response.ok) {
    throw new Error(await response.text());
  }

  const now = Math.floor(Date.now() / 1000);
  const clock = { now, received: now, latest: now };
  // small, so one answer has all parts
  state.manifest = (await call("receive", { bytes: new Uint8Array(await response.arrayBuffer()) })).manifest;
  await call("stage", { bytes: decode(state.manifest) });
  await call("commit");
  state.nationalList = (await call("summary", { clock })).nationalList;
  fs.writeFileSync(stateFile, JSON.stringify(state));

  const answers = [];
  for (const file of files) {
    answers.push({ verdict: await call("judge", { bytes: new Uint8Array(fs.readFileSync(file)), clock }) });
  }

  process.stdout.write(JSON.stringify({ answers }), () => process.exit());
}

main();
