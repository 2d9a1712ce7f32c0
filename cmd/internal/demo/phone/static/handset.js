// The holder's phone. Every scene shows it, so that the visitor never has to switch tabs.

import { button, h } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { demoURL } from "./call.js";
import { startCodes } from "./code.js";
import { startConsents } from "./consent.js";
import { startUses } from "./uses.js";

/** Adds the phone to the start of parent. It returns the result of startCodes. */
export function showHandset(parent, { holder, licences }) {
  const sceneLink = (path, label) => h("a.button", { href: demoURL(path) }, label);
  const usesButton = button(t("谁查验过", "Who checked"));
  parent.prepend(
    h(
      "section.handset.noprint",
      { "aria-label": t("持证人的手机", "The holder's phone") },
      h(
        "header",
        h("p.small", t("广东的政务应用（模拟）", "Guangdong's app (simulated)")),
        h("h2", { lang: "zh-CN" }, holder)
      ),
      h("div", { id: "request", "aria-live": "polite" }),
      h(
        "div",
        { id: "wallet" },
        h("div", { id: "licences" }),
        h(
          "div",
          { id: "live-code" },
          h("img", { id: "picture", width: 208, height: 208, alt: t("动态码", "Live code") }),
          h("p.muted.small", { id: "countdown" }, "…")
        ),
        h("div", { id: "uses", hidden: true }),
        h(
          "div.scenes",
          sceneLink("hotel/enter", t("入住酒店", "Check in at a hotel")),
          sceneLink("portal.html", t("网上办事", "Apply online")),
          usesButton
        )
      )
    )
  );

  const codes = startCodes(licences);
  startConsents();
  startUses(usesButton, codes.selectedLicence);
  return codes;
}
