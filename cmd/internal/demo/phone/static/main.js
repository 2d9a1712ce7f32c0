// The demo's page: the holder's phone, and what to try with it.

import { $, fill, h, statusIcon } from "/console/lib/dom.js";
import { startShell } from "/console/lib/shell.js";
import { language, t } from "/console/lib/text.js";
import { callDemo } from "./call.js";
import { showHandset } from "./handset.js";

const renderSample = ({ file, valid, zh, en }) =>
  h(
    "li",
    valid ? statusIcon("ok", t("有效", "valid")) : statusIcon("no", t("无效", "invalid")),
    h("a", { href: `samples/${file}`, download: file }, file),
    h("span", t(zh, en))
  );

startShell({ title: t("演示", "Demo"), watch: false });

// The tab may still have the specimen that the visitor revoked last time; see guide-specimen.js.
$("#revoke").addEventListener("click", () => sessionStorage.removeItem("licence"));

callDemo("GET", "config").then(
  (config) => {
    showHandset($("#main"), config);
    $("#counter").href = `${config.counter}?lang=${language}`;
    fill($("#samples"), config.samples.map(renderSample));
  },
  () => {}
);
