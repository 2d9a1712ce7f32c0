// The service worker of the offline page. It stores the page's files, one whole version at a time,
// and never an API response. It lies outside patrol/ because a worker cannot control pages above
// its own folder.

// The node generates this script. It defines version and files; a change makes the browser
// reinstall.
importScripts("patrol/version.js");

const prefix = "patrol-";
const cacheName = prefix + version;
const paths = files.map((name) => new URL(name, location).pathname);

// If installation fails, the installed version stays, and the browser tries again at the next
// update.
async function install() {
  const cache = await caches.open(cacheName);
  await Promise.all(
    paths.map(async (path) => {
      const response = await fetch(path);
      if (!response.ok || response.headers.get("Hutong-Console") !== version) {
        throw new Error(`version mismatch for ${path}: expected ${version}`);
      }

      await cache.put(path, response);
    })
  );
  await skipWaiting();
}

async function removeOldVersions() {
  for (const name of await caches.keys()) {
    if (name.startsWith(prefix) && name !== cacheName) {
      await caches.delete(name);
    }
  }
}

addEventListener("install", (event) => event.waitUntil(install()));
addEventListener("activate", (event) => event.waitUntil(removeOldVersions().then(() => clients.claim())));

addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (!paths.includes(pathname)) {
    return;
  }

  event.respondWith(
    caches.match(pathname, { cacheName, ignoreVary: true }).then((stored) => stored ?? fetch(event.request))
  );
});
