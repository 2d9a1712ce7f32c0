// The panel that downloads, updates and removes the pack.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { showAge } from "./age.js";
import * as pack from "./pack.js";
import { selectionForm } from "./selection.js";

const refreshIntervalMs = 5000;
const autoUpdateIntervalMs = 15 * 60_000; // between automatic updates, which cost mobile data

const failureMessages = {
  network: t("连不上节点。", "The node is unreachable."),
  busy: t("节点现在不能提供数据，请稍后再试。", "The node cannot supply the data now. Try again later."),
  malformed: t("数据不完整，没有采用。请重新下载。", "The data is incomplete and was not used. Download it again."),
  "too-large": t("数据太多，请少选一些省份或机关。", "The download is too large. Choose fewer provinces or authorities."),
  rollback: t("节点给的数据比本机的旧，没有采用。", "The node's data is older than this device's and was not used."),
  "not-pinned": t(
    "节点的国家清单与本机的接不上。请先向本省平台值班确认，再删除数据重新下载。",
    "The node's national list is not a successor of the one on this device. Check with the node's operator before you remove the data and download it again."
  ),
  storage: t(
    "本机不能保存数据。请清理存储空间，或退出无痕模式。",
    "This device cannot store the data. Free up some space, or turn off private browsing."
  ),
  damaged: t(
    "本机的离线数据有缺损。请联网更新，只会补下缺损的部分。",
    "Some of the data on this device is missing or corrupt. Go online and update it; only the affected parts will be downloaded."
  ),
  engine: t("核验程序没能运行，请重新打开本页。", "The verifier could not run. Reload this page."),
};

/** Returns a sentence for a Failure. */
export const describeFailure = ({ code }) =>
  failureMessages[code] ?? t("数据没有通过验证，没有采用。", "The data failed verification and was not used.");

let onChange;
let queue = Promise.resolve(); // keeps changes of the pack from overlapping
let nextUpdateAt = 0; // on the performance.now() clock
let hasReportedCorruption = false;

function enqueue(task) {
  const result = queue.then(task);
  queue = result.catch(() => {});
  return result;
}

function showFailure(error) {
  fill(
    $("#progress"),
    notice(
      "open",
      describeFailure(error),
      pack.selectedProvinces() && error.code !== "damaged" && t("原有数据不变。", " Your existing data is unchanged.")
    )
  );
}

// Runs a task that the user asked for.
async function runUserTask(task, doneText) {
  $("#controls").disabled = true;
  fill($("#progress"), t("请稍候……", "Please wait…"));
  $("#progress").scrollIntoView({ block: "nearest" }); // The form with all provinces is longer than the screen.
  try {
    await enqueue(task);
    hasReportedCorruption = false;
    await Promise.all([refresh(), showControls()]);
    fill($("#progress"), doneText);
    onChange();
  } catch (error) {
    showFailure(error);
  }

  $("#controls").disabled = false;
}

function showProgress(text, value, max) {
  fill($("#progress"), h("label", { for: "bar" }, text), h("progress", { id: "bar", value, max }));
}

// An automatic update stays silent, unless a task of the user is queued behind it.
function onWaiting() {
  const text = t(
    "节点正在准备数据，可能需要较长时间。准备好后会自动下载。",
    "The node is preparing the data, which may take a while. The download starts when it is ready."
  );
  const isAlreadyShown = $("#progress").textContent === text; // A screen reader would repeat it.
  if ($("#controls").disabled && !isAlreadyShown) {
    fill($("#progress"), h("label", { for: "bar" }, text), h("progress", { id: "bar" }));
  }
}

const formatMegabytes = (bytes) => (bytes / 1e6).toFixed(1);

function updatePack(selection) {
  const onDownloaded = (storedBytes, totalBytes) =>
    showProgress(
      `${t("正在下载：", "Downloading: ")}${formatMegabytes(storedBytes)} / ${formatMegabytes(totalBytes)} MB`,
      storedBytes,
      totalBytes
    );
  const onVerified = (listCount) =>
    showProgress(t(`已核对 ${listCount} 个省份的清单`, `Trust lists verified: ${listCount}`), listCount, selection.length);
  const progress = { onDownloaded, onVerified, onWaiting };
  nextUpdateAt = performance.now() + autoUpdateIntervalMs;
  return runUserTask(() => pack.update(selection, progress), t("已保存到本机。", "Saved on this device."));
}

async function showSelectionForm() {
  try {
    fill(
      $("#controls"),
      await selectionForm(pack.selectedProvinces(), { onChoose: updatePack, onCancel: showControls })
    );
    $("#controls input")?.focus({ preventScroll: true });
  } catch {
    showFailure({ code: "network" });
  }
}

function confirmRemoval() {
  const cancelButton = button(t("保留", "Cancel"), showControls);
  fill(
    $("#controls"),
    h(
      "p",
      t(
        "删除后，要联网重新下载才能核验。",
        "If you remove the data, you must go online and download it again before you can check credentials."
      )
    ),
    h("div.buttons", cancelButton, button(t("确认删除", "Remove now"), () => runUserTask(pack.remove)))
  );
  cancelButton.focus();
}

async function showControls() {
  const selection = pack.selectedProvinces();
  fill(
    $("#controls"),
    h(
      "div.buttons",
      selection && button(t("立即更新", "Update now"), () => updatePack(selection)),
      button(t("选择省份", "Choose provinces"), showSelectionForm),
      selection && button(t("删除数据", "Remove data"), confirmRemoval)
    )
  );
  if (!selection) {
    await showSelectionForm();
  }
}

/**
 * Shows the pack's age at this moment, and tries to replace data that is not fresh. It never throws.
 */
export async function refresh() {
  let summary = null;
  try {
    summary = await pack.loadSummary();
  } catch (error) {
    showFailure(error);
  }

  showAge(summary, pack.selectedProvinces() ?? []);
  if (pack.isCorrupt() !== hasReportedCorruption && !$("#controls").disabled) {
    hasReportedCorruption = pack.isCorrupt();
    if (hasReportedCorruption) {
      showFailure({ code: "damaged" });
    } else {
      fill($("#progress"));
    }
  }

  const isUpdateDue =
    pack.isCorrupt() ||
    summary?.provinces.filter((p) => p.freshness === "fresh").length < pack.selectedProvinces()?.length;
  if (!isUpdateDue || document.hidden || performance.now() < nextUpdateAt) {
    return;
  }

  nextUpdateAt = performance.now() + autoUpdateIntervalMs;
  enqueue(
    () => pack.selectedProvinces() && pack.update(pack.selectedProvinces(), { onWaiting })
  ).then(refresh, (error) =>
    error.code === "network" || showFailure(error)
  );
}

/**
 * Loads the stored pack and shows the panel. It calls onDataChange() once the pack is loaded, and
 * again after each change by the user. It throws if the engine fails.
 */
export async function startDataPanel(onDataChange) {
  onChange = onDataChange;
  await pack.openStoredPack().catch((error) => (error.code === "engine" ? Promise.reject(error) : showFailure(error)));
  await refresh();
  $("#data").hidden = false;
  onChange();
  setInterval(refresh, refreshIntervalMs);
  document.addEventListener("visibilitychange", refresh);
  addEventListener("online", () => (nextUpdateAt = 0));
  await showControls();
}
