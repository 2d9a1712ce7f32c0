// The service worker of the offline page. It stores the page's files, one whole version at a time, and never an API response.
// It lies outside patrol/ because a worker cannot control pages above its own folder.

importScripts("patrol/version.js"); // The node generates it. It defines version and files; a change makes the browser reinstall.

const prefix = "patrol-";
const cacheName = prefix + version;
const paths = files.map((name) => new URL(name, location).pathname);

async function install() {
  await (await caches.open(cacheName)).addAll(paths); // all or nothing
  await skipWaiting();
}

async function removeOldVersions() {
  for (const name of await caches.keys()) {
    if (name.startsWith(prefix) && name !== cacheName) await caches.delete(name);
  }
}

addEventListener("install", (event) => event.waitUntil(install()));
addEventListener("activate", (event) => event.waitUntil(removeOldVersions()));
addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (!paths.includes(pathname)) return;
  event.respondWith(caches.match(pathname, { cacheName, ignoreVary: true }).then((stored) => stored ?? fetch(event.request)));
});
