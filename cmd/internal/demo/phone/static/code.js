// The live code of the licence that the holder has chosen.

import { $, button, fill } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { callDemo, copyButton, repeatEverySecond } from "./call.js";

const codeLifetimeMs = 30_000; // The licence store accepts a code for longer than this.

/** Shows the licences ({ title, identifier }), and a code of the first one. */
export function startCodes(licences) {
  let selectedLicence, renewAt;
  const buttons = licences.map((licence) => button(licence.title, () => selectLicence(licence)));
  const selectLicence = (licence) => {
    [selectedLicence, renewAt] = [licence, 0];
    buttons.forEach((b, i) => b.setAttribute("aria-pressed", licences[i] === licence));
    showCode(null);
  };

  const copyCodeButton = copyButton(t("复制动态码", "Copy the code"), () => $("#text").textContent);
  const showCode = (code) => {
    URL.revokeObjectURL($("#picture").src);
    if (code) {
      $("#picture").src = URL.createObjectURL(
        new Blob([Uint8Array.from(atob(code.png), (c) => c.charCodeAt(0))], { type: "image/png" })
      );
    }

    $("#picture").style.visibility = code ? "" : "hidden";
    copyCodeButton.disabled = !code;
    fill($("#text"), code?.text ?? "…");
  };

  $("#picture").alt = t("动态码", "Live code");
  fill($("#licences"), buttons);
  fill($("#copy"), copyCodeButton);
  selectLicence(licences[0]);

  repeatEverySecond(async () => {
    if (Date.now() >= renewAt) {
      const licence = selectedLicence;
      const code = await callDemo("POST", `codes/${encodeURIComponent(licence.identifier)}`);
      if (licence !== selectedLicence) {
        return;
      }

      renewAt = Date.now() + codeLifetimeMs;
      showCode(code);
    }

    const secondsLeft = Math.ceil((renewAt - Date.now()) / 1000);
    fill(
      $("#countdown"),
      t(`${secondsLeft} 秒后刷新，点证照名称可立即刷新`, `Refreshes in ${secondsLeft} s, or when you select a licence`)
    );
  });
}
