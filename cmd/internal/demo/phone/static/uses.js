// Shows who checked the selected licence, in place of its code.

import { $, fill, h, notice } from "/console/lib/dom.js";
import { shortProvinceName } from "/console/lib/provinces.js";
import { formatDayAndTime, t } from "/console/lib/text.js";
import { callDemo, repeatEverySecond } from "./call.js";
import { translateSpecimen } from "./specimens.js";

const operationLabels = {
  code: t("扫码核验", "Scanned your code"),
  copy: t("申请加注件", "Requested a copy"),
  info: t("查询证照信息", "Requested the details"),
  search: t("查找证照", "Searched for the licence"),
};

/** Makes toggleButton switch between the code and the usage records of selectedLicence(). */
export function startUses(toggleButton, selectedLicence) {
  const panel = $("#uses");
  const openLabel = toggleButton.textContent;
  let visiblePageJSON;

  function clear() {
    visiblePageJSON = "";
    fill(panel, h("p.muted", t("正在读取…", "Loading…")));
  }

  $("#licences").addEventListener("click", clear);
  toggleButton.onclick = () => {
    clear();
    panel.hidden = !panel.hidden;
    $("#live-code").hidden = !panel.hidden;
    fill(toggleButton, panel.hidden ? openLabel : t("返回亮证", "Back to the code"));
  };

  repeatEverySecond(async () => {
    if (panel.hidden) {
      return;
    }

    const licence = selectedLicence();
    const { uses, gaps, missing, next } = await callDemo("GET", `uses/${encodeURIComponent(licence.identifier)}`);
    const page = { uses, gaps, missing, next };
    // Rendering an unchanged list would reset its scroll position.
    if (licence === selectedLicence() && JSON.stringify(page) !== visiblePageJSON) {
      visiblePageJSON = JSON.stringify(page);
      fill(panel, renderPage(page));
    }
  });
}

const renderPage = ({ uses, gaps = [], missing = [], next }) => [
  uses?.length > 0
    ? h("ol", { tabindex: 0, "aria-label": t("使用记录", "Usage records") }, uses.map(renderUse))
    : h("p", t("暂无记录。", "There are no records yet.")),
  next && h("p", t("仅显示最近的记录。", "Only the latest records are shown.")),
  h("p.muted", t("最早的几条记录来自演示启动时的查验。", "The oldest records come from the demo's own checks.")),
  gaps.map(renderGap),
  missing.length > 0 &&
    notice("open", t("部分节点没有应答，记录可能不全。", "A node did not respond, so the list may be incomplete.")),
  h(
    "p.muted",
    t("新记录约十秒内显示。离线查验不留记录。", "A check can take about ten seconds to appear. Offline checks leave no record.")
  ),
];

function renderUse(use) {
  const action = operationLabels[use.operation] ?? t("查验证照", "Checked the licence");
  return h(
    "li",
    h("b", use.requesterName ?? use.requester ?? t("匿名查验", "Anonymous check")),
    h("p", action, use.outcome === "not-allowed" && t("（尚无授权，未提供）", " (not sent, because it had no permission yet)")),
    h("p", t("用途：", "Purpose: "), translateSpecimen(use.purpose) ?? t("未说明", "not stated")),
    h("p.muted", formatDayAndTime(use.time)),
    h("p.muted", [shortProvinceName(use.province), use.requester].filter(Boolean).join(" · "))
  );
}

function renderGap(gap) {
  const [from, until] = [gap.from, gap.until].map(formatDayAndTime);
  return notice("open", t(`${from} 至 ${until} 的记录可能缺失。`, `Records may be missing from ${from} to ${until}.`));
}
