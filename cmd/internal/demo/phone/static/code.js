// The live code of the licence that the holder has chosen.

import { $, button, fill } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { call, copyButton, everySecond } from "./call.js";

const shownFor = 30_000; // milliseconds; the store honours a code for longer

/** Shows the licences ({ title, identifier }), and a code of the first one. */
export function startCodes(licences) {
  let chosen, renewAt;
  const buttons = licences.map((licence) => button(licence.title, () => choose(licence)));
  const choose = (licence) => {
    [chosen, renewAt] = [licence, 0];
    buttons.forEach((b, i) => b.setAttribute("aria-pressed", licences[i] === licence));
    show(null);
  };

  const copy = copyButton(t("复制动态码", "Copy the code"), () => $("#text").textContent);
  const show = (code) => {
    URL.revokeObjectURL($("#picture").src);
    if (code) {
      $("#picture").src = URL.createObjectURL(
        new Blob([Uint8Array.from(atob(code.png), (c) => c.charCodeAt(0))], { type: "image/png" })
      );
    }

    $("#picture").style.visibility = code ? "" : "hidden";
    copy.disabled = !code;
    fill($("#text"), code?.text ?? "…");
  };

  $("#picture").alt = t("动态码", "Live code");
  fill($("#licences"), buttons);
  fill($("#copy"), copy);
  choose(licences[0]);

  everySecond(async () => {
    if (Date.now() >= renewAt) {
      const licence = chosen;
      const code = await call("POST", `codes/${encodeURIComponent(licence.identifier)}`);
      if (licence !== chosen) {
        return;
      }

      renewAt = Date.now() + shownFor;
      show(code);
    }

    const seconds = Math.ceil((renewAt - Date.now()) / 1000);
    fill(
      $("#countdown"),
      t(`${seconds} 秒后刷新，点证照名称可立即刷新`, `Refreshes in ${seconds} s, or when you select a licence`)
    );
  });
}
