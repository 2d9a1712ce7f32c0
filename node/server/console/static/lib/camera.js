// Scans QR codes with the camera. It shows the video and passes frames to Hutong's QR reader until
// a frame contains a code.

import { sleep } from "./components.js";
import { $, button, fill, h, statusIcon } from "./dom.js";
import { toSmallJPEG } from "./files.js";
import { t } from "./text.js";

const frameIntervalMs = 200; // between a response and the next frame
const retryDelayMs = 1000; // between a failure and the next frame
const maxConsecutiveFailures = 3;
const idleTimeoutSeconds = 60;
const cameraConstraints = { video: { facingMode: "environment", width: { ideal: 1920 }, height: { ideal: 1080 } } };

const aimHint = t("把二维码放在画面中，拿稳。", "Hold the QR code steady in front of the camera.");

// The title and hint for each reason why scanning can stop without a code. The first two keys are
// the names of getUserMedia errors.
const stopMessages = {
  NotAllowedError: [
    t("浏览器不允许使用摄像头", "Camera access is blocked"),
    t(
      "请点地址栏旁的图标，允许本页使用摄像头。也可以改为拍照。",
      "Click the icon next to the address bar to allow access, or take a photo instead."
    ),
  ],
  NotFoundError: [
    t("没有找到摄像头", "No camera was found"),
    t("请接上摄像头，或改用扫码枪、照片。", "Connect a camera, or use a barcode scanner or a photo instead."),
  ],
  broken: [
    t("摄像头不能用", "The camera is not working"),
    t(
      "它可能被别的程序占用，或已断开。也可以改为拍照。",
      "Another program may be using it, or it may be unplugged. You can take a photo instead."
    ),
  ],
  insecure: [
    t("本页没有加密，不能打开摄像头", "The camera requires HTTPS"),
    t(
      "请改为拍照，或向本省平台值班索取 https 开头的地址。",
      "Take a photo instead, or ask the node's operator for the HTTPS address."
    ),
  ],
  unanswered: [
    t("现在不能识别画面", "Cannot scan with the camera right now"),
    t("核验服务没有应答，摄像头已关闭。", "The verification service did not respond, so the camera was turned off."),
  ],
  idle: [
    t("摄像头已关闭", "The camera is off"),
    t(
      `${idleTimeoutSeconds} 秒内未识别到二维码。请再试一次，或改为拍照。`,
      `No QR code was found in ${idleTimeoutSeconds} seconds. Try again, or take a photo instead.`
    ),
  ],
  hidden: [
    t("摄像头已关闭", "The camera is off"),
    t("离开本页时，摄像头自动关闭。", "The camera turns off when you leave the page."),
  ],
};

/**
 * Sets up the #camera button. Each press calls show(element) with a new view; the camera stops when
 * that element leaves the page. detectCodes(frame) resolves to a formats.Sighting. onCode(frame)
 * gets the JPEG Blob that shows a code, and must replace the view.
 */
export function setUpCamera({ show, detectCodes, onCode, onClose }) {
  $(".scan").classList.toggle("live", Boolean(navigator.mediaDevices));
  $("#camera").onclick = () => {
    const element = h("div.wait.camera");
    show(element);
    new Camera(element, onClose).scan(detectCodes, onCode);
  };
}

class Camera {
  #element;
  #video = Object.assign(h("video", { playsinline: true, "aria-hidden": "true" }), { muted: true });
  #hint = h(
    "p",
    t("正在打开摄像头。浏览器询问时，请选“允许”。", "Starting the camera. If the browser asks for permission, choose Allow.")
  );
  #stream;
  #isStopped = false;
  #removalObserver = new MutationObserver(() => this.#element.isConnected || this.#stop());
  #onHidden = () => document.hidden && this.#stop("hidden");

  constructor(element, onClose) {
    this.#element = fill(element, this.#video, this.#hint, button(t("关闭摄像头", "Stop the camera"), onClose, "Esc"));
    this.#removalObserver.observe(document.body, { childList: true, subtree: true });
    document.addEventListener("visibilitychange", this.#onHidden);
  }

  async scan(detectCodes, onCode) {
    if (!navigator.mediaDevices) {
      return this.#stop(isSecureContext ? "NotFoundError" : "insecure");
    }

    try {
      this.#stream = await navigator.mediaDevices.getUserMedia(cameraConstraints);
      if (this.#isStopped) {
        return this.#stop(); // The view was removed while the browser was asking for permission.
      }

      this.#stream.getTracks()[0].onended = () => this.#stop("broken");
      this.#video.srcObject = this.#stream;
      await this.#video.play();
      const frame = await this.#waitForCode(detectCodes);
      if (this.#isStopped) {
        return;
      }

      this.#stop();
      onCode(frame);
    } catch ({ name }) {
      this.#stop(name in stopMessages ? name : "broken");
    }
  }

  // Returns the first frame that contains a code, or undefined if the camera stops first.
  async #waitForCode(detectCodes) {
    const idleDeadline = Date.now() + idleTimeoutSeconds * 1000;
    fill(this.#hint, aimHint);
    for (let failures = 0; !this.#isStopped; await sleep(failures > 0 ? retryDelayMs : frameIntervalMs)) {
      if (Date.now() > idleDeadline) {
        return this.#stop("idle");
      }

      const frame = await toSmallJPEG(this.#video, this.#video.videoWidth, this.#video.videoHeight);
      const { codes } = await detectCodes(frame).catch(() => ({}));
      if (codes === "one") {
        return frame;
      }

      failures = codes ? 0 : failures + 1;
      if (failures === maxConsecutiveFailures) {
        return this.#stop("unanswered");
      }

      const hint =
        codes === "several" ? t("画面中有多个二维码，请只留一个。", "Several QR codes are in view. Show one at a time.") : aimHint;
      if (hint !== this.#hint.textContent) {
        fill(this.#hint, hint); // Screen readers speak each change.
      }
    }
  }

  #stop(stopReason) {
    for (const track of this.#stream?.getTracks() ?? []) {
      track.stop();
    }

    if (this.#isStopped) {
      return;
    }

    this.#isStopped = true;
    this.#removalObserver.disconnect();
    document.removeEventListener("visibilitychange", this.#onHidden);
    if (!stopReason) {
      return;
    }

    const [title, hint] = stopMessages[stopReason];
    fill(
      this.#element,
      statusIcon("unread"),
      h("h1", title),
      h("p", hint),
      h(
        "div.buttons",
        button(t("拍照", "Take a photo"), () => $("[data-opens=photo]").click()),
        stopReason !== "insecure" && button(t("再试一次", "Try again"), () => $("#camera").click())
      )
    );
  }
}
