// Links the operator's tasks to their details, and shows the lists behind them.

import { toCSV } from "../lib/csv.js";
import { createPanel, formatCount, headline, sheet, stackTable } from "../lib/dashboard.js";
import { button, download, h } from "../lib/dom.js";
import { refusalSheet, refusalsTitle } from "../lib/refusals.js";
import { detailsLink } from "../lib/tasks.js";
import { formatDate, t } from "../lib/text.js";
import { authorityLink, breadcrumb } from "./components.js";
import { callAPI } from "./data.js";

const maxRows = 200;

const screenByKind = {
  seals: "#expiring",
  "seal-maker": "#expiring",
  ca: "#expiring",
  refusals: "#refusals",
  crl: "#crls",
  member: "#members",
  backup: "#members",
  "disk-space": "#members",
};

/** Returns the link to a task's details, if it has any. */
export function taskLink({ kind, members }) {
  const href = screenByKind[kind] ?? (members && `#province=${members[0]}`);
  return href && detailsLink(href);
}

// These lists may have thousands of rows, so they are loaded once and not refreshed.
function listScreen(title, path, render) {
  const panel = createPanel(t("列表", "the list"), () => callAPI(path), render);
  panel.load();
  return { element: h("div.page.parts", breadcrumb(), headline("paper", title), panel.element), update() {} };
}

export const refusalScreen = () =>
  listScreen(refusalsTitle, "refusals", (refusals) => refusalSheet(refusals, authorityLink));

const kindLabels = {
  seals: t("印章证书", "seal"),
  "seal-maker": t("制章者证书", "seal maker"),
  ca: t("CA 或根证书", "CA or root"),
};

const headings = [
  t("签发机关", "Authority"),
  t("统一社会信用代码", "Code"),
  t("信任锚", "Anchor"),
  t("到期的证书", "What expires"),
  t("有效期至", "Expires"),
];

function expiringSheet(certificates) {
  const detailsOf = (c) => [c.authority, c.anchor, kindLabels[c.kind] ?? c.kind, formatDate(c.until)];
  const exportAll = () =>
    download("expiring.csv", "text/csv", toCSV([headings, ...certificates.map((c) => [c.name, ...detailsOf(c)])]));
  const count = formatCount(certificates.length);
  return sheet(
    t(`尚未登记续期证书：${count} 个`, `Without a successor: ${count}`),
    button(t("导出 CSV", "Export CSV"), exportAll),
    stackTable(headings, certificates.slice(0, maxRows).map((c) => [authorityLink(c), ...detailsOf(c)]), t("无。", "None.")),
    certificates.length > maxRows &&
      h("p.footnote", t(`仅显示前 ${maxRows} 行，完整数据请导出。`, `Showing the first ${maxRows} rows; the export has all.`))
  );
}

export const expiringScreen = () =>
  listScreen(t("即将到期的证书", "Expiring certificates"), "expiring-certificates", expiringSheet);
