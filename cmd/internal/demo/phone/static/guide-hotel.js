// Puts the holder's phone beside the hotel's check page, and simulates the hotel's scanner.

import { $, button, fill, h } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { callDemo, demoURL } from "./call.js";
import { showInstructions } from "./guide.js";
import { showHandset } from "./handset.js";

const buttons = showInstructions(
  t(
    "上海一家酒店的前台扫描客人的动态码。手机和扫码枪是模拟的，核验页和节点是真实的。",
    "A hotel in Shanghai scans the guest's code. The phone and the scanner are simulated; the check page and the nodes are real."
  )
);

function enterText(input, text) {
  input.value = text;
  input.dispatchEvent(new Event("input", { bubbles: true }));
}

function scan(code) {
  enterText($("#code"), code);
  $("#code").dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }));
}

async function start() {
  const { renewCode } = showHandset($("#main"), await callDemo("GET", "config"));
  let lastCode;
  const scanNewCode = () =>
    renewCode().then(
      (code) => {
        lastCode = code;
        scan(code);
      },
      () => {} // callDemo has already shown the error.
    );

  $("#main").classList.add("stage", "scene");
  enterText($("#purpose"), t("酒店入住登记", "Hotel check-in"));
  await scanNewCode();
  fill(
    buttons,
    button(t("扫描新码", "Scan a new code"), scanNewCode),
    button(t("重扫用过的码", "Scan the used code again"), () => lastCode && scan(lastCode)),
    h("a.button", { href: demoURL(".") }, t("返回演示首页", "Back to the start"))
  );
}

start().catch(() => {}); // callDemo has already shown the error.
