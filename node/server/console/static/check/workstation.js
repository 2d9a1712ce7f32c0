// The sidebar of the check page, with the recent checks and the workstation's settings.

import { $, fill, h, statusIcon } from "../lib/dom.js";
import { formatDate, formatTime, loadSetting, saveSetting, t } from "../lib/text.js";
import { actionableReasons, credentialTypeOf, localizedText, provinceOf, resultStyleOf } from "../lib/verdict.js";

const [maxStoredChecks, maxVisibleChecks] = [50, 7];

// The fields of a verdict that are stored for each check: the result, and the type and province in
// both languages.
const storedVerdictFields = [
  "result",
  "issuer",
  "credential",
  "home",
  "licences",
  "type",
  "typeName",
  "typeNameEn",
  "provinceZh",
  "provinceEn",
];

// The checks, newest first. They are numbered within each day and do not contain personal data.
let recentChecks = [];
let audioContext;

/** Shows the stored checks and connects the settings. */
export function startWorkstation() {
  try {
    recentChecks = JSON.parse(sessionStorage.getItem("checks")) ?? [];
  } catch {} // The list starts empty.

  for (const name of ["workstation", "purpose"]) {
    const input = $(`#${name}`);
    input.value = loadSetting(name);
    input.oninput = () => {
      // A scan may land in this field.
      saveSetting(name, input.value.replace(/(H[TCR]1[:：]|https?[:：]|[a-z\d]*\d[a-z\d]{5}).*/i, ""));
      render();
    };

    input.addEventListener("keydown", (event) => event.key === "Enter" && !event.isComposing && $("#code").focus());
  }

  $("#tones").checked = loadSetting("tones") === "on";
  $("#tones").onchange = ({ target }) => saveSetting("tones", target.checked ? "on" : "");
  render();
}

const countToday = () =>
  recentChecks.length > 0 && formatDate(recentChecks[0].time) === formatDate(Date.now()) ? recentChecks[0].number : 0;

/** Adds a verdict to the list and sounds its tone. */
export function recordCheck(verdict) {
  const [reason] = actionableReasons(verdict);
  const check = {
    ...JSON.parse(JSON.stringify(verdict, storedVerdictFields)),
    time: Date.now(),
    number: countToday() + 1,
  };
  recentChecks = [
    { ...check, reason: reason && { zh: reason.zh, en: reason.en } },
    ...recentChecks,
  ].slice(0, maxStoredChecks);
  try {
    sessionStorage.setItem("checks", JSON.stringify(recentChecks));
  } catch {} // The list lasts until the page is closed.

  render();
  if ($("#tones").checked) {
    playTone(verdict.result === "valid");
  }
}

function render() {
  fill(
    $(".log h2"),
    loadSetting("workstation") || t("最近核验", "Recent checks"),
    h("span.nowrap", t(`今天 ${countToday()} 次`, `${countToday()} today`))
  );
  fill(
    $(".log ol"),
    recentChecks.slice(0, maxVisibleChecks).map((check) => {
      const { kind, label } = resultStyleOf(check);
      const note = [provinceOf(check), check.reason && localizedText(check.reason)].filter(Boolean).join(" · ");
      return h(
        "li",
        statusIcon(kind, label),
        h("b", credentialTypeOf(check) || label),
        h("time", formatTime(check.time)),
        h("span", note)
      );
    })
  );
}

// Plays a short, high tone for a valid result, and a long, low tone for any other.
function playTone(isValid) {
  audioContext ??= new AudioContext();
  const tone = new OscillatorNode(audioContext, { type: "triangle", frequency: isValid ? 1047 : 262 });
  tone.connect(new GainNode(audioContext, { gain: 0.3 })).connect(audioContext.destination);
  tone.start();
  tone.stop(audioContext.currentTime + (isValid ? 0.12 : 0.5));
}
