// The column beside the result: the last checks, and the workstation's name and tones.

import { $, fill, h, sign } from "../lib/dom.js";
import { clock, date, saveSetting, setting, t } from "../lib/text.js";
import { faceOf, findings, provinceOf, textOf, typeOf } from "../lib/verdict.js";

const [kept, shown] = [50, 7];

// The members of a verdict that a check keeps: its result, and its type and province in both
// languages.
const members = [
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

// The checks, newest first. Each has its number within its day. None has personal data.
let checks = [];
let audio;

/** Shows the stored checks and connects the settings. */
export function startWorkstation() {
  try {
    checks = JSON.parse(sessionStorage.getItem("checks")) ?? [];
  } catch {} // The list starts empty.

  for (const name of ["workstation", "purpose"]) {
    const input = $(`#${name}`);
    input.value = setting(name);
    input.oninput = () => {
      // A scan may land in this field.
      saveSetting(name, input.value.replace(/(H[TCR]1[:：]|https?[:：]|[a-z\d]*\d[a-z\d]{5}).*/i, ""));
      render();
    };

    input.addEventListener("keydown", (event) => event.key === "Enter" && !event.isComposing && $("#code").focus());
  }

  $("#tones").checked = setting("tones") === "on";
  $("#tones").onchange = ({ target }) => saveSetting("tones", target.checked ? "on" : "");
  render();
}

const countToday = () => (checks.length > 0 && date(checks[0].time) === date(Date.now()) ? checks[0].number : 0);

/** Adds a verdict to the list and sounds its tone. */
export function record(v) {
  const [reason] = findings(v);
  const check = { ...JSON.parse(JSON.stringify(v, members)), time: Date.now(), number: countToday() + 1 };
  checks = [{ ...check, reason: reason && { zh: reason.zh, en: reason.en } }, ...checks].slice(0, kept);
  try {
    sessionStorage.setItem("checks", JSON.stringify(checks));
  } catch {} // The list lasts until the page is closed.

  render();
  if ($("#tones").checked) {
    sound(v.result === "valid");
  }
}

function render() {
  fill(
    $(".log h2"),
    setting("workstation") || t("最近核验", "Recent checks"),
    h("span.nowrap", t(`今天 ${countToday()} 次`, `${countToday()} today`))
  );
  fill(
    $(".log ol"),
    checks.slice(0, shown).map((check) => {
      const { kind, word } = faceOf(check);
      const note = [provinceOf(check), check.reason && textOf(check.reason)].filter(Boolean).join(" · ");
      return h("li", sign(kind, word), h("b", typeOf(check) || word), h("time", clock(check.time)), h("span", note));
    })
  );
}

// Valid is short and high; everything else is long and low.
function sound(valid) {
  audio ??= new AudioContext();
  const tone = new OscillatorNode(audio, { type: "triangle", frequency: valid ? 1047 : 262 });
  tone.connect(new GainNode(audio, { gain: 0.3 })).connect(audio.destination);
  tone.start();
  tone.stop(audio.currentTime + (valid ? 0.12 : 0.5));
}
