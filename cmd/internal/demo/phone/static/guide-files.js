// The guide of a demo on the user's own files. Choosing a file signs in as that file's authority.

import { h } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { callDemo } from "./call.js";
import { isAuthority, openDesk, showGuide } from "./guide.js";

showGuide(async () => {
  const files = await callDemo("GET", "files");
  const index = Number(sessionStorage.file ?? 0);
  const onchange = ({ target }) => {
    sessionStorage.file = target.selectedIndex;
    openDesk(isAuthority ? files[target.selectedIndex].desk : "counter");
  };

  const menu = h("select", { id: "demo-file", onchange }, files.map(({ name }) => h("option", name)));
  menu.selectedIndex = index;
  return {
    name: files[index].name.split(/[\\/]/).pop(),
    base64: await callDemo("GET", `files/${index}`),
    authorityDesk: files[index].desk,
    controls: [h("label", { for: menu.id }, t("您的文件", "Your file")), menu],
  };
});
