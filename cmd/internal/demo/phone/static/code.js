// The live code of the licence that the holder has chosen.

import { $, button, fill } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { callDemo, decodeBase64, repeatEverySecond } from "./call.js";
import { translateSpecimen } from "./specimens.js";

const codeLifetimeMs = 30_000; // The licence store accepts a code for longer than this.

/**
 * Shows the licences ({ title, identifier }), and a code of the first one. It returns two functions:
 * selectedLicence, and renewCode, which shows a new code and resolves to its text.
 */
export function startCodes(licences) {
  const picture = $("#picture");
  const buttons = licences.map((licence) => button(translateSpecimen(licence.title), () => selectLicence(licence)));
  let selectedLicence, renewAt, latestRequest;

  function selectLicence(licence) {
    [selectedLicence, renewAt, latestRequest] = [licence, 0, null];
    buttons.forEach((b, i) => b.setAttribute("aria-pressed", licences[i] === licence));
    picture.style.visibility = "hidden";
  }

  async function renewCode() {
    const request = callDemo("POST", `codes/${encodeURIComponent(selectedLicence.identifier)}`);
    latestRequest = request;
    const code = await request;
    if (request === latestRequest) {
      renewAt = Date.now() + codeLifetimeMs;
      URL.revokeObjectURL(picture.src);
      picture.src = URL.createObjectURL(new Blob([decodeBase64(code.png)], { type: "image/png" }));
      picture.style.visibility = "";
      showCountdown();
    }

    return code.text;
  }

  function showCountdown() {
    const secondsLeft = Math.ceil((renewAt - Date.now()) / 1000);
    fill($("#countdown"), t(`仅可使用一次，${secondsLeft} 秒后刷新`, `Works once. Refreshes in ${secondsLeft} s.`));
  }

  fill($("#licences"), buttons);
  selectLicence(licences[0]);
  repeatEverySecond(async () => (Date.now() >= renewAt ? renewCode() : showCountdown()));
  return { selectedLicence: () => selectedLicence, renewCode };
}
