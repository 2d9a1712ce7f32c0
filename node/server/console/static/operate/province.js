// One province: its standing, what to do, its issuing authorities and its anchors.

import { api } from "../lib/api.js";
import { authoritySheet } from "../lib/authorities.js";
import { definitionList, formatCount, headline, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
import { fill, h, statusIcon } from "../lib/dom.js";
import { iconForTasks, taskSheet } from "../lib/tasks.js";
import { formatDate, formatDayAndTime, t } from "../lib/text.js";
import { typeNamesByCode } from "../lib/types.js";
import { authorityLink, breadcrumb, describeTypes, formatEntryCount, statusLabels } from "./components.js";
import { fetchSignedList } from "./data.js";
import { describeStanding } from "./standing.js";

const headings = [
  t("登记状态", "Listing"),
  t("名称", "Name"),
  t("签发权限", "May issue"),
  t("状态来源", "Status source"),
  t("证书有效期至", "Certificate expires"),
];

const overdueSources = ({ sources }) =>
  sources ? t(`（数据源 ${sources.join("、")}）`, ` (source ${sources.join(", ")})`) : "";

function provinceFacts(province, search, entry) {
  const { have: fetchedEntries, of: totalEntries } = province.catchUp ?? {};
  const fetchingLabel = t("日志同步进度", "Fetching the log");
  return definitionList(
    [t("接入状态", "In the national list"), statusLabels[province.status]],
    [t("起始日期", "Since"), entry && formatDate(entry.since)],
    [t("原因", "Reason"), entry?.reason],
    [
      t("最新状态公告", "Latest head"),
      province.issued &&
        t(
          `第 ${province.sequence} 号，${formatDayAndTime(province.issued)} 发布`,
          `no. ${province.sequence}, ${formatDayAndTime(province.issued)}`
        ),
    ],
    [
      t("同步滞后", "Lag"),
      t(`状态公告 ${province.headLag} 份，状态日志 `, `${province.headLag} heads, `) + formatEntryCount(province.logLag),
    ],
    [
      t("信任清单", "Trust list"),
      search &&
        t(
          `第 ${search.trustList} 号，有效期至 ${formatDate(search.nextUpdate)}`,
          `no. ${search.trustList}, until ${formatDate(search.nextUpdate)}`
        ),
    ],
    [
      t("已连接的对等节点", "Connected peers"),
      !province.local && province.peers && `${province.peers.filter((p) => p.connected).length} / ${province.peers.length}`,
    ],
    [t("状态日志", "Status log"), formatEntryCount(province.log.size)],
    [
      fetchingLabel,
      totalEntries &&
        [
          `${formatCount(fetchedEntries)} / ${formatEntryCount(totalEntries)}`,
          h("progress", { value: fetchedEntries, max: totalEntries, "aria-label": fetchingLabel }),
        ],
    ],
    [
      t("最近错误", "Latest error"),
      province.lastError && [province.lastErrorAt && formatDayAndTime(province.lastErrorAt), " ", province.lastError],
    ]
  );
}

function anchorRow(anchor, typeNames) {
  const { refusal, overdue } = anchor;
  const cell = (i, text) => h("td", { "data-h": headings[i] }, text);
  const expiryCell = cell(4, anchor.notAfter ? formatDate(anchor.notAfter) : "–");
  if (refusal) {
    return h(
      "tr.no",
      h("td", statusIcon("no"), t(" 未通过校验", " refused")),
      h("td", anchor.name),
      h("td", { colspan: 2 }, refusal.detail, " ", h("code", refusal.code)),
      expiryCell
    );
  }

  const overdueText =
    overdue &&
    (overdue.asOf
      ? t(`${formatDayAndTime(overdue.asOf)} 后未收到心跳`, `no heartbeat since ${formatDayAndTime(overdue.asOf)}`)
      : t("首次同步尚未完成", "not loaded yet")) + overdueSources(overdue);
  return h(
    "tr",
    h(
      "td",
      statusIcon(anchor.status === "granted" && !overdue ? "ok" : "open"),
      " ",
      statusLabels[anchor.status] ?? anchor.status
    ),
    h("td", anchor.name),
    cell(2, describeTypes(anchor.credentialTypes, typeNames)),
    cell(3, overdueText ?? describeCoverage(anchor)),
    expiryCell
  );
}

// An issuer of files without an identifier has no credential types, but does have a status log.
function describeCoverage({ coverage, credentialTypes }) {
  if (coverage === "log") {
    return t("状态日志", "status log");
  }

  return credentialTypes.length === 0 ? "–" : t("未报送，核验时无法发现吊销", "none: checks cannot detect revocations");
}

function describeOmissions({ anchors, matches, total }) {
  if (matches === 0 && total > 0) {
    return t("未找到符合条件的信任锚。", "No anchor matches the search.");
  }

  return (
    matches > anchors.length &&
    t(
      `共 ${formatCount(matches)} 个，仅显示前 ${anchors.length} 个，请在上方按名称或代码查找。`,
      `Showing the first ${anchors.length} of ${formatCount(matches)}. Search by name or code.`
    )
  );
}

// Returns a text that changes when the table of anchors must be loaded again.
const anchorsVersion = (province) =>
  JSON.stringify([province?.trustListDigest, province?.refusedCount, province?.overdueCount, province?.overdue]);

export function provinceScreen(code) {
  const [headlineArea, title, tableBody] = [h("div.part"), h("summary"), h("tbody")];
  const authorities = authoritySheet(code, loadAnchors, authorityLink);
  const anchorSheet = h(
    "details.sheet.anchors",
    title,
    scrollRegion(t("信任锚", "Anchors"), h("table.stack", tableHeader(...headings), tableBody))
  );
  const element = h("div.page.parts", breadcrumb(), headlineArea, authorities.element, anchorSheet);
  let data, province, search, nationalList;
  let latestRequestID = 0;

  function render() {
    if (!province) {
      return fill(headlineArea, headline("open", t("国家清单中无此省份", "This province is not in the national list")));
    }

    const standing = describeStanding(province);
    const entry = nationalList?.provinces.find((p) => p.code === code);
    const tasks = data.tasks.filter((task) => province.local || task.members?.includes(code));
    fill(
      headlineArea,
      headline(standing.kind === "ok" ? iconForTasks(tasks) : standing.kind, standing.title, standing.text),
      taskSheet(tasks),
      sheet(t("数据状态", "State"), null, h("div.inside.wide-pairs", provinceFacts(province, search, entry)))
    );
    if (!search) {
      fill(tableBody);
      return fill(title, t("尚未获取信任清单", "The trust list has not been loaded yet"));
    }

    const { refusedCount } = province;
    fill(
      title,
      t(`信任锚（证书）${formatCount(search.total)} 个`, `Anchors (certificates): ${formatCount(search.total)}`),
      refusedCount > 0 && t(`，其中 ${refusedCount} 个未通过校验`, `, ${refusedCount} refused`)
    );
    const typeNames = typeNamesByCode(nationalList?.catalogue);
    const note = describeOmissions(search);
    fill(
      tableBody,
      search.anchors.map((anchor) => anchorRow(anchor, typeNames)),
      note && h("tr", h("td", { colspan: 5 }, note))
    );
  }

  // The node searches, because a large province's trust list has tens of megabytes.
  async function loadAnchors() {
    const requestID = ++latestRequestID;
    const path = `../v1/trust-lists/${code}/anchors?search=${encodeURIComponent(authorities.searchText())}`;
    const result = await api(path, { timeout: 30_000 }).catch(() => null);
    if (requestID === latestRequestID) {
      search = result;
      // Only this table shows why an anchor was refused, and which sources are overdue.
      if (search?.anchors.some((anchor) => anchor.refusal || anchor.overdue?.sources)) {
        anchorSheet.open = true;
      }

      render();
    }
  }

  async function update(newData) {
    const oldVersion = anchorsVersion(province);
    data = newData;
    province = data.provinces.find((q) => q.province === code);
    render();
    authorities.load();
    if (province?.trustList && (!search || anchorsVersion(province) !== oldVersion)) {
      await loadAnchors();
    }

    if (nationalList?.sequence !== data.node.nationalList?.sequence) {
      nationalList = await fetchSignedList("national-list").catch(() => null);
    }

    render();
  }

  return { element, update };
}
