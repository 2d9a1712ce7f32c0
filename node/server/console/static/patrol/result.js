// Judges one credential and shows the result. A result is cleared by the next scan, or after a
// minute.

import { api } from "../lib/api.js";
import { $, button, fill, h, notice, statusIcon } from "../lib/dom.js";
import { copyToMemory, judgeSmallFirst } from "../lib/files.js";
import { t } from "../lib/text.js";
import { createUploader } from "../lib/upload.js";
import { renderVerdict } from "../lib/verdict.js";
import { listenForPaging, Viewer } from "../lib/viewer.js";
import { describeFailure, refresh } from "./datapanel.js";
import * as pack from "./pack.js";

const resultLifetimeMs = 60_000;

const updateAdvice = { zh: "请联网更新离线数据，或联网核验。", en: "Update the offline data, or check online." };

// These texts override the messages from trust/verdict that mention a node or advise waiting.
const offlineReasonOverrides = {
  "clock-in-doubt": {
    zh: "本机时间不对，或离线数据已过期",
    en: "This device's clock is wrong, or its data has expired.",
    advice: { zh: "请校准时间，再联网更新离线数据。", en: "Correct the clock, then update the offline data." },
  },
  "trust-list-unavailable": {
    zh: "本机没有该省份的数据",
    en: "This device has no data for that province.",
    advice: { zh: "请联网核验，或下载该省份的数据。", en: "Check online, or download the data for that province." },
  },
  "is-a-receipt": {
    advice: {
      zh: "回执不能代替证照，请对方出示证照本身。本机不查回执的真伪，请联网后用核验页。",
      en: "A receipt is not a substitute for the credential, so ask for the credential itself. To verify the receipt, go online and use the Check page.",
    },
  },
  "stale-accepted": { zh: "离线数据不是最新的", en: "The offline data is out of date." },
  "stale-data": { advice: updateAdvice },
  "data-past-grace": { advice: updateAdvice },
};

let resultTimer;
let viewer; // of the last verdict

/** Shows or hides the page of the credential whose verdict is on the screen. */
export const toggleViewer = () => viewer?.toggle();

function restartResultTimer() {
  clearTimeout(resultTimer);
  resultTimer = setTimeout(showWaiting, resultLifetimeMs);
}

listenForPaging(() => viewer);
document.addEventListener("viewed", restartResultTimer);

/** Replaces the result with a title and a hint, and returns the new element. */
export function showMessage(title, hint) {
  clearTimeout(resultTimer);
  viewer = null;
  return fill($("#result"), h("div.wait", statusIcon("unread"), h("h1", title), h("p", hint))).firstChild;
}

/** Clears the result and shows the initial prompt. */
export function showWaiting() {
  if (pack.selectedProvinces()) {
    showMessage(
      t("请拍对方的亮证码", "Take a photo of the code"),
      t("在本机核验，不需要网络。", "The code is checked on this device, without a network connection.")
    );
  } else {
    showMessage(
      t("请先下载离线数据", "Download the offline data first"),
      t("趁有网络时下载，之后没有网络也能核验。", "You can then check credentials without a network connection.")
    );
  }
}

function showVerdict(verdict, actions) {
  fill($("#result"), renderVerdict(verdict, { actions: actions.filter(Boolean) }));
  if (verdict.result === "indeterminate" && verdict.reasons.some((r) => r.code === "status-may-have-changed")) {
    // The usual sentence asks for the card, which would not show a revocation.
    fill(
      $(".now .say"),
      t(
        "可以这样说：“这个证照需要联网确认，请稍等。”",
        "You could say: “I need to confirm this online. One moment, please.”"
      )
    );
  }

  scrollTo(0, 0);
  restartResultTimer();
}

function showOfflineVerdict(blob, verdict) {
  for (const reason of verdict.reasons) {
    Object.assign(reason, offlineReasonOverrides[reason.code]);
  }

  viewer = new Viewer(
    verdict,
    (pageNumber) => pack.disclosePage(blob, pageNumber),
    (newVerdict) => showOfflineVerdict(blob, newVerdict)
  );
  // A province's own code cannot be checked online here, because its home province only answers
  // signed-in offices.
  showVerdict(verdict, [viewer.button, verdict.result !== "not-read" && !verdict.candidates && onlineButton(blob)]);
}

const postToNode = (path, body) =>
  api(path, {
    method: "POST",
    body,
    headers: { "Content-Type": "application/octet-stream" },
    send: createUploader(20_000),
  });

// After an online check, the node also renders the pages and records their disclosure.
function showOnlineVerdict(blob, verdict) {
  const loadPage = async (pageNumber) => {
    const file = await copyToMemory(blob);
    return { ...(await postToNode(`../v1/verify/pages/${pageNumber}`, file)), file };
  };

  viewer = new Viewer(verdict, loadPage, (newVerdict) => showOnlineVerdict(blob, newVerdict));
  showVerdict(
    verdict,
    [viewer.button, h("span.muted", t("这是节点的联网结果。", "This result was obtained online from the node."))]
  );
}

const onlineButtons = (blob) => h("div.buttons", onlineButton(blob));

function onlineButton(blob) {
  const control = button(t("联网核验", "Check online"), async () => {
    $("#result .buttons .notice")?.remove();
    const verdict = await postToNode("../v1/verify", blob).catch(() => null);
    if (!control.isConnected) {
      return;
    }

    if (verdict) {
      showOnlineVerdict(blob, verdict);
    } else if (!$("#result .buttons .notice")) {
      control.after(notice("open", describeFailure({ code: "network" })));
    }
  });

  return control;
}

/** Judges a Blob. If something else has replaced its placeholder by then, the verdict is dropped. */
export async function checkCredential(input) {
  if (!pack.selectedProvinces()) {
    return;
  }

  const placeholder = showMessage(t("正在核验", "Checking…"));
  try {
    const [[verdict, blob]] = await Promise.all([judgeSmallFirst(input, pack.judge), refresh()]);
    if (placeholder.isConnected) {
      showOfflineVerdict(blob, verdict);
    }
  } catch (error) {
    const explanation = describeFailure({ code: ["damaged", "storage"].includes(error.code) ? "damaged" : "engine" });
    if (placeholder.isConnected) {
      showMessage(
        t("没能核验，不要当作有效", "The credential could not be checked. Do not treat it as valid"),
        explanation
      ).append(
        onlineButtons(input)
      );
    }

    refresh();
  }
}
