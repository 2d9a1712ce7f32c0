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
  revoked: "#expiring",
  inquiry: "#refusals",
  types: "#gaps",
  rows: "#gaps",
  strays: "#gaps",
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
  seals: t("印章证书到期", "seal expires"),
  "seal-maker": t("制章者证书到期", "seal maker expires"),
  ca: t("CA 或根证书到期", "CA or root expires"),
  ended: t("已正常终止：需登记续期证书", "ended: needs its renewal"),
  revoked: t("已吊销或冻结：需更换密钥", "revoked or on hold: needs a new key"),
};

const headings = [
  t("签发机关", "Authority"),
  t("统一社会信用代码", "Code"),
  t("信任锚", "Anchor"),
  t("原因", "Cause"),
  t("有效期至", "Expires"),
];

function expiringSheet(certificates) {
  const detailsOf = (c) => [c.authority, c.anchor, kindLabels[c.kind] ?? c.kind, formatDate(c.until)];
  const exportAll = () =>
    download("expiring.csv", "text/csv", toCSV([headings, ...certificates.map((c) => [c.name, ...detailsOf(c)])]));
  const count = formatCount(certificates.length);
  return sheet(
    t(`待处理的证书：${count} 个`, `Certificates that need attention: ${count}`),
    button(t("导出 CSV", "Export CSV"), exportAll),
    stackTable(headings, certificates.slice(0, maxRows).map((c) => [authorityLink(c), ...detailsOf(c)]), t("无。", "None.")),
    certificates.length > maxRows &&
      h("p.footnote", t(`仅显示前 ${maxRows} 行，完整数据请导出。`, `Showing the first ${maxRows} rows; the export has all.`))
  );
}

export const expiringScreen = () =>
  listScreen(t("已吊销或即将到期的证书", "Expiring and revoked certificates"), "expiring-certificates", expiringSheet);
