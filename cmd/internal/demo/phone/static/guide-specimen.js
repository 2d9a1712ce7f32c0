// The guide of the plain demo. Each tab has a specimen of its own, and keeps it from page to page.

import { button } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { callDemo } from "./call.js";
import { openDesk, showGuide } from "./guide.js";

function startAgain() {
  sessionStorage.removeItem("licence");
  openDesk("authority");
}

showGuide(async () => {
  sessionStorage.licence ??= await callDemo("POST", "licences");
  return {
    name: "driving-licence.ofd",
    base64: sessionStorage.licence,
    authorityDesk: "authority",
    controls: button(t("换一份新证照", "Start again with a new licence"), startAgain),
  };
});
