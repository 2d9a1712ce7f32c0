// The province's licences in force that would be turned away: by cause, and the worst authorities first.

import { toCSV } from "../lib/csv.js";
import { createPanel, formatCount, headline, sheet, stackTable } from "../lib/dashboard.js";
import { button, download, fill, h, notice } from "../lib/dom.js";
import { describeScope, describeUngrantedTypes, gapSheet, hasSources } from "../lib/gaps.js";
import { localizedText } from "../lib/tasks.js";
import { t } from "../lib/text.js";
import { authorityLink, breadcrumb } from "./components.js";
import { callAPI } from "./data.js";

// More than any trust list has authorities.
const exportLimit = 1_000_000;

const headings = [t("签发机关", "Authority"), t("现行有效", "In force"), t("至少无法通过", "Turned away, at least")];

/** Creates the overview's sheet. gaps is null if it could not be loaded; the tasks then say what is known. */
export const gapSummary = (gaps) =>
  hasSources(gaps) &&
  gapSheet(gaps, { aside: h("a", { href: "#gaps" }, t("按机关查看", "By authority")), showsRemedies: false });

// Each cause has a column. The line below the headings says who must act, and the next has the totals.
function toRows(gaps) {
  const { causes } = gaps;
  const authorityRow = (a) => [
    a.authority,
    a.name,
    a.inForce,
    a.turnedAway,
    ...causes.map(({ cause }) => a.causes[cause] ?? 0),
    describeUngrantedTypes(a),
  ];
  return [
    [t("统一社会信用代码", "Code"), ...headings, ...causes.map((c) => localizedText(c.why)), t("未授权的类型", "Types not granted")],
    ["", t("责任方", "Responsible"), "", "", ...causes.map((c) => localizedText(c.who)), ""],
    ["", describeScope(gaps).join(t("。", ". ")), gaps.inForce, gaps.turnedAway, ...causes.map((c) => c.count), ""],
    ...gaps.authorities.map(authorityRow),
  ];
}

async function exportAll(errorArea) {
  fill(errorArea);
  try {
    const gaps = await callAPI(`gaps?limit=${exportLimit}`, { timeout: 60_000 });
    download("gaps.csv", "text/csv", toCSV(toRows(gaps)));
  } catch {
    fill(errorArea, notice("no", t("导出失败，请重试。", "The export failed. Try again.")));
  }
}

function authoritySheet({ causes, authorities, authorityCount }) {
  const mainCause = (a) =>
    causes.reduce((main, c) => ((a.causes[c.cause] ?? 0) > (a.causes[main.cause] ?? 0) ? c : main));
  const toCells = (a) => [
    authorityLink(a),
    formatCount(a.inForce),
    formatCount(a.turnedAway),
    localizedText(mainCause(a).why),
  ];
  const errorArea = h("div.part");
  const count = formatCount(authorityCount);
  const shownCount = authorities.length;
  return sheet(
    t(`涉及的机关：${count} 个`, `Authorities concerned: ${count}`),
    button(t("导出 CSV", "Export CSV"), () => exportAll(errorArea)),
    errorArea,
    stackTable([...headings, t("主要原因", "Main cause")], authorities.map(toCells), t("无。", "None.")),
    authorityCount > shownCount &&
      h("p.footnote", t(`仅显示前 ${shownCount} 行，完整数据请导出。`, `Showing the first ${shownCount} rows; the export has all.`))
  );
}

export function gapScreen() {
  const render = (gaps) => [gapSheet(gaps), authoritySheet(gaps)];
  const panel = createPanel(t("统计", "the report"), () => callAPI("gaps"), render);
  const title = headline("paper", t("连接器无法担保的证照", "What the connectors cannot vouch for"));
  panel.load();
  return { element: h("div.page.parts", breadcrumb(), title, panel.element), update() {} };
}
