// The demo's page: the holder's phone, and what to try with it.

import { $, fill, h, statusIcon } from "/console/lib/dom.js";
import { startShell } from "/console/lib/shell.js";
import { language, t } from "/console/lib/text.js";
import { callDemo, copyButton } from "./call.js";
import { startCodes } from "./code.js";
import { startConsents } from "./consent.js";

const renderSample = ({ file, valid, zh, en }) =>
  h(
    "li",
    valid ? statusIcon("ok", t("有效", "valid")) : statusIcon("no", t("无效", "invalid")),
    h("a", { href: `samples/${file}`, download: file }, file),
    h("span", t(zh, en))
  );

startShell({ title: t("演示", "Demo"), watch: false });

callDemo("GET", "config").then(
  (config) => {
    fill($("#holder"), config.holder);
    fill(
      $("#counter"),
      copyButton(t("复制令牌", "Copy the token"), () => config.clerkToken),
      h(
        "a.button.first",
        { href: `${config.counter}signin.html?lang=${language}`, target: "_blank", rel: "noopener" },
        t("打开窗口页面", "Open the counter")
      )
    );
    fill($("#samples"), config.samples.map(renderSample));
    startCodes(config.licences);
    startConsents();
  },
  () => {}
);
