// The demo adds this module to the authority's page and to the counter of another province. It opens
// the same licence on both, and says what to do with it.

import { $, button, fill, h } from "/console/lib/dom.js";
import { t } from "/console/lib/text.js";
import { decodeBase64 } from "./call.js";

const authorityInstructions = {
  text: t(
    "您是广东的签发机关。在下面点击“吊销、注销或撤销”并确认，然后到浙江核验这份证照。",
    "You are the authority in Guangdong. Press “Revoke, cancel or rescind” below and confirm. Then check the licence in Zhejiang."
  ),
  label: t("到浙江核验", "Check it in Zhejiang"),
};

const counterInstructions = {
  text: t(
    "您是浙江的窗口工作人员，收到了同一份文件。下面是浙江节点的核验结果。",
    "You are a clerk in Zhejiang who has been given the same file. The result from Zhejiang's own node is shown below."
  ),
  label: t("回到签发机关", "Back to the authority"),
};

/** Whether this is the authority's page rather than the counter. */
export const isAuthority = location.pathname.endsWith("issue.html");

/** Opens a desk, signed in. */
export const openDesk = (desk) => location.assign(`../../${desk}/enter`);

// Chooses the file as a user would. The authority's page creates its input after it has loaded.
function selectFile(file) {
  const input = $("#files");
  if (!input) {
    setTimeout(selectFile, 50, file);
    return;
  }

  const transfer = new DataTransfer();
  transfer.items.add(file);
  input.files = transfer.files;
  input.dispatchEvent(new Event("change"));
}

/** Adds text above a page of the console, and returns an empty row for buttons. */
export function showInstructions(text) {
  const buttons = h("div.buttons");
  $("#main").before(
    h(
      "aside.demo-guide.noprint",
      { "aria-label": t("演示", "Demo") },
      h("div.page", h("p", h("b", t("演示：", "Demo: ")), text), buttons, h("div", { id: "problem" }))
    )
  );

  return buttons;
}

/**
 * Adds the instructions, and opens the file that load resolves to: { name, base64, authorityDesk,
 * controls }. The controls let the user take a different file.
 */
export function showGuide(load) {
  const { text, label } = isAuthority ? authorityInstructions : counterInstructions;
  const buttons = showInstructions(text);
  load().then(
    ({ name, base64, authorityDesk, controls }) => {
      fill(
        buttons,
        button(label, () => openDesk(isAuthority ? "counter" : authorityDesk)),
        controls,
        h("a.button", { href: "../../" }, t("回到演示首页", "Back to the start"))
      );
      selectFile(new File([decodeBase64(base64)], name));
    },
    () => {} // callDemo has already shown the error.
  );
}
