// Fetches the parts of a pack that this device does not have (docs/formats/offline-pack.md).

import { timeoutSignal } from "../lib/api.js";
import { callVerifier } from "./engine.js";
import * as parts from "./parts.js";
import { Failure } from "./store.js";

const requestTimeoutMs = 10 * 60_000;
const maxRequests = 100; // of 4 MiB each

// A node answers "busy" while it reads a long log for the first time. That may take hours, so only
// each request has a time limit.
async function requestParts(request, onWaiting) {
  const response = await fetch("../v1/offline-pack", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(request),
    credentials: "omit",
    signal: timeoutSignal(requestTimeoutMs),
  }).catch(() => Promise.reject(new Failure("network")));
  if (!response.ok && (await response.json().catch(() => null))?.code === "busy") {
    onWaiting();
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return requestParts(request, onWaiting);
  }

  if (!response.ok) {
    throw new Failure(response.status === 413 ? "too-large" : "busy");
  }

  // Record the time before reading the body, which may take minutes.
  const received = Math.floor(Date.now() / 1000);
  const body = await response.arrayBuffer().catch(() => Promise.reject(new Failure("network")));
  return { received, bytes: new Uint8Array(body) };
}

const totalSize = (refs) => refs.reduce((sum, ref) => sum + ref.size, 0);

/**
 * Stores all parts of a new pack. It returns its signed manifest, which is not verified yet, and
 * the time of its arrival. request is that of POST /v1/offline-pack, without have. onProgress gets
 * the bytes that are stored, and those of the whole pack. onWaiting is called whenever the node is
 * still preparing the pack.
 */
export async function downloadPack(request, onProgress, onWaiting) {
  let storedNames = await parts.listNames();
  for (let i = 0; i < maxRequests; i++) {
    const { bytes, received } = await requestParts({ ...request, have: storedNames }, onWaiting);
    const { manifest, pinned, arrived } = await callVerifier("receive", { bytes });
    storedNames = await parts.listNames();
    const stored = new Set(storedNames);
    const storedParts = pinned.filter((ref) => stored.has(ref.digest));
    if (storedParts.length === pinned.length) {
      return { received, bytes: Uint8Array.from(atob(manifest), (c) => c.charCodeAt(0)) };
    }

    if (arrived === 0) {
      break;
    }

    onProgress(totalSize(storedParts), totalSize(pinned));
  }

  throw new Failure("malformed");
}
