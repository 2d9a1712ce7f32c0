// The page for queries to a credential's home province. The address may name an objection, but
// never a credential or a person.

import { $, button, fill, h } from "../lib/dom.js";
import { requireSession } from "../lib/session.js";
import { startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";
import { copyScreen } from "./copy.js";
import { errorNotice } from "./form.js";
import { identityScreen } from "./identity.js";
import { objectionsScreen } from "./objections.js";
import { searchScreen } from "./search.js";

const screens = [
  { name: "copy", title: t("调取加注件", "Request a copy"), render: copyScreen },
  { name: "search", title: t("查找证照", "Search"), render: searchScreen },
  { name: "identity", title: t("身份核验", "Identity check"), render: identityScreen },
  { name: "objections", title: t("异议", "Objections"), render: objectionsScreen },
];

// Each screen has its own element, so a late response never appears on the next one.
async function openScreen() {
  const [, name, id] = /^#(\w+)(?:=([\w-]+))?$/.exec(location.hash) ?? [];
  const screen = screens.find((s) => s.name === name) ?? screens[0];
  const renderTab = (s) => h("a.button", { href: `#${s.name}`, "aria-current": s === screen && "page" }, s.title);
  const header = [
    h("nav.buttons", { "aria-label": t("服务", "Services") }, screens.map(renderTab)),
    h("h1", { tabindex: -1 }, screen.title),
  ];
  const page = h("div.page.narrow", header, h("p.muted", { role: "status" }, t("正在读取…", "Loading…")));
  fill($("#main"), page);
  try {
    fill(page, header, await screen.render(id));
  } catch (error) {
    fill(page, header, errorNotice(error), button(t("再试一次", "Try again"), openScreen));
  }

  $("h1", page).focus();
}

startShell({ page: "services" }).then(async () => {
  await requireSession("requester", "authority");
  addEventListener("hashchange", openScreen);
  openScreen();
});
