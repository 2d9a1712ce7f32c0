// Plays the offline page for one step, and prints its times as JSON. See engine.go for the files beside it.

const fs = require("fs");
const zlib = require("zlib");

process.chdir(__dirname);
globalThis.crypto ??= require("crypto").webcrypto;
require("./wasm_exec.js");

const step = process.argv[2];
const checks = JSON.parse(fs.readFileSync("checks.json"));
const program = zlib.brotliDecompressSync(fs.readFileSync("verdict.wasm.br")); // The browser's cache has it decoded.

fs.mkdirSync("store", { recursive: true });
globalThis.hutongStore = {
  get: (name) => fs.promises.readFile(`store/${name}`).catch(() => undefined),
  put: (name, bytes) => fs.promises.writeFile(`store/${name}`, bytes),
};

// Returns the milliseconds of all threads since start, those of the compiler included.
function since(start) {
  const { user, system } = process.cpuUsage(start);
  return Math.round((user + system) / 1000);
}

async function timed(work) {
  const start = process.cpuUsage();
  await work();
  return since(start);
}

async function call(name, argument = {}) {
  const text = step === "baseline" ? hutong[name](argument) : await new Promise((resolve) => hutong[name](argument, resolve));
  const { value, code, detail } = JSON.parse(text);
  if (code) throw new Error(`${name}: ${detail}`);
  return value;
}

async function judge(name, ...allowed) {
  const clock = { now: checks.now, received: checks.now, latest: checks.now };
  const { result, reasons } = await call("judge", { bytes: Buffer.from(checks[name]), clock });
  if (![result, ...reasons.map((r) => r.code)].some((word) => allowed.includes(word))) throw new Error(`${name}: ${result} ${JSON.stringify(reasons)}`);
}

async function install() {
  let bytes;
  for (let i = 0; fs.existsSync(`answers/${i}`); i++) {
    bytes = Buffer.from((await call("receive", { bytes: fs.readFileSync(`answers/${i}`) })).manifest, "base64");
  }
  await call("stage", { bytes });
  fs.writeFileSync("manifest", bytes);
}

async function measure() {
  const [start, go, times] = [process.cpuUsage(), new Go(), {}];
  const { instance } = await WebAssembly.instantiate(program, go.importObject);
  go.run(instance);
  if (step === "install") return { install_ms: await timed(install) };
  if (step === "open") {
    await call("reopen", { bytes: fs.readFileSync("manifest") });
  } else {
    times.install_ms = await timed(() => call("stage", { bytes: fs.readFileSync("answers/0") }));
    await call("commit");
  }
  await judge("first", "valid");
  times.open_ms = since(start);
  times.other_ms = await timed(() => judge("other", "valid"));
  times.search_ms = await timed(() => judge("unlisted", "issuer-not-enrolled", "issuer-unknown"));
  await judge("revoked", "ask-online");
  return { ...times, memory_mib: instance.exports.mem.buffer.byteLength >> 20 };
}

measure().then((times) => process.stdout.write(JSON.stringify(times), () => process.exit(0)), (error) => {
  console.error(error.message);
  process.exit(1);
});
