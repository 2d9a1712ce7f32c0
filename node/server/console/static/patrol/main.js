// The offline page (docs/verify/offline.md).

import { setUpCamera } from "../lib/camera.js";
import { $, button, fill, h, notice, statusIcon } from "../lib/dom.js";
import { listenForDrops } from "../lib/files.js";
import { guardResult, listenForScans } from "../lib/scanner.js";
import { startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";
import { describeFailure, startDataPanel } from "./datapanel.js";
import { detectCodes, selectedProvinces } from "./pack.js";
import { checkCredential, showMessage, showWaiting, toggleViewer } from "./result.js";

const upgradeCheckIntervalMs = 60 * 60_000;

// A page may stay open for weeks, and browsers look for a new version only when it loads. Reloading
// without asking could lose a photo.
function watchForUpgrades(serviceWorkers) {
  const upgradeNotice = h(
    "div",
    { id: "upgrade" },
    notice(
      "open",
      t("核验程序有新版本。", "A new version of the verifier is available. "),
      button(t("立即启用", "Use it now"), () => location.reload())
    )
  );
  let isInstalled = Boolean(serviceWorkers.controller);
  serviceWorkers.addEventListener("controllerchange", () => {
    if (isInstalled) {
      $("#age").before(upgradeNotice);
    }

    isInstalled = true;
  });

  // It fails without a network.
  const checkForUpgrade = async () => (await serviceWorkers.ready).update().catch(() => {});
  setInterval(checkForUpgrade, upgradeCheckIntervalMs);
  addEventListener("online", checkForUpgrade);
}

// Stores the page itself, and says so only when that has succeeded.
async function installServiceWorker() {
  const showInstallFailure = () =>
    fill(
      $("#installed"),
      statusIcon("open"),
      t(
        " 本页没能存到本机，没有网络时打不开。请联网后重新打开。",
        " This page could not be saved for offline use. Reload it while you are online."
      )
    );
  fill($("#installed"), t("正在把本页存到本机……", "Saving this page for offline use…"));
  try {
    navigator.serviceWorker.ready.then(() =>
      fill(
        $("#installed"),
        t(
          "本页没有网络也能打开。可在浏览器菜单中把它添加到主屏幕。",
          "This page is available offline. You can add it to your home screen from the browser's menu."
        )
      )
    );
    const { installing, active } = await navigator.serviceWorker.register("patrol-cache.js", { scope: "patrol" });
    if (!active) {
      installing?.addEventListener(
        "statechange",
        () => installing.state === "redundant" && showInstallFailure(),
        { once: true }
      );
    }
  } catch {
    if (!navigator.serviceWorker?.controller) {
      showInstallFailure();
    }
  }
}

function checkFiles(files) {
  if (files.length === 1) {
    checkCredential(files[0]);
  } else {
    showMessage(t("一次请只给一个文件", "Choose one file at a time"));
  }
}

function listenForInput() {
  $("#code").placeholder = t("可以扫码了", "Ready to scan");
  listenForScans($("#code"), {
    onStart: showWaiting,
    onScan: (text) => checkCredential(new Blob([text])),
    onCancel: showWaiting,
  });
  guardResult($("#code"), $("#result"));
  listenForDrops(checkFiles);
  setUpCamera({
    show: (element) => showMessage().replaceWith(element),
    detectCodes,
    onCode: checkCredential,
    onClose: showWaiting,
  });
  // Timers stop while a phone sleeps, so the last person's result would still be shown when it
  // wakes.
  document.addEventListener("visibilitychange", () => document.hidden && $(".verdict") && showWaiting());
  for (const opener of document.querySelectorAll("[data-opens]")) {
    const input = $(`#${opener.dataset.opens}`);
    opener.addEventListener("click", () => {
      showWaiting();
      input.click();
    });

    input.addEventListener("change", () => {
      checkFiles([...input.files]);
      input.value = "";
    });
  }

  const shortcuts = { Escape: showWaiting, F2: toggleViewer, F4: () => $("[data-opens=file]").click() };
  document.addEventListener("keydown", (event) => {
    if (!shortcuts[event.key]) {
      return;
    }

    event.preventDefault();
    shortcuts[event.key]();
  });
}

function onDataChange() {
  $(".scan").hidden = !selectedProvinces();
  $("#code").focus();
  showWaiting();
}

// Only a 404 from the node means that the verifier is missing. Without a network, the stored
// verifier may still run. In the demo, this request starts the build.
async function isVerifierMissing() {
  const response = await fetch("patrol/wasm_exec.js").catch(() => null);
  return response?.status === 404;
}

function showNoVerifier() {
  showMessage(
    t("本节点不含离线核验程序", "This node does not include the offline verifier"),
    t(
      "请使用核验页。需要离线核验时，请运维人员安装正式发布版。",
      "Use the Check page instead. If you need offline checks, ask the operator to install an official release."
    )
  );
}

async function start() {
  showMessage(
    t("正在准备", "Getting ready"),
    t("第一次打开要下载核验程序。", "The verifier is downloaded the first time you open this page.")
  );
  listenForInput();
  if (await isVerifierMissing()) {
    return showNoVerifier();
  }

  await startDataPanel(onDataChange).catch(() =>
    showMessage(t("现在不能核验", "Checks are unavailable right now"), describeFailure({ code: "engine" }))
  );
  await installServiceWorker();
}

if (navigator.serviceWorker) {
  watchForUpgrades(navigator.serviceWorker);
}

startShell({ title: t("离线核验", "Offline"), watch: false });
if (!window.WebAssembly) {
  showMessage(
    t("这个浏览器不能离线核验", "This browser does not support offline checks"),
    t(
      "它没有 WebAssembly，或已将其关闭。请换一个浏览器，或联网使用核验页。",
      "WebAssembly is unavailable or turned off. Use a different browser, or go online and use the Check page."
    )
  );
} else if (isSecureContext) {
  start();
} else {
  showMessage(
    t("本页没有加密，不能离线核验", "Offline checks require HTTPS"),
    t("请向本省平台值班索取 https 开头的地址。", "Ask the node's operator for the HTTPS address.")
  );
}
