// One province: its standing, what to do, and its issuing authorities.

import { api } from "../lib/api.js";
import {
  definitionList,
  formatCount,
  headline,
  scrollRegion,
  searchBox,
  sheet,
  tableHeader,
} from "../lib/dashboard.js";
import { fill, h, statusIcon } from "../lib/dom.js";
import { formatDate, formatDayAndTime, t } from "../lib/text.js";
import { typeNamesByCode } from "../lib/types.js";
import { breadcrumb, formatEntryCount } from "./components.js";
import { fetchSignedList } from "./data.js";
import { describeStanding, describeSuspension } from "./standing.js";
import { overdueSources, overdueTask, renewalTasks } from "./tasks.js";

const statusLabels = {
  admitted: t("已接入", "admitted"),
  granted: t("已授权", "granted"),
  suspended: t("已暂停", "suspended"),
  withdrawn: t("已退出", "withdrawn"),
};

const headings = [
  t("登记", "Listing"),
  t("机关", "Authority"),
  t("可签发", "May issue"),
  t("状态发布", "Status source"),
  t("证书到期", "Certificate expires"),
];

function* recommendedSteps(data, province) {
  const standing = describeStanding(province);
  if (standing.needsCoordinator) {
    yield [t("联系国家协调方", "Contact the national coordinator"), province.equivocation ?? province.shrunk];
  }

  if (data.localSuspension && (standing.isDataLate || province.province === data.localSuspension.province)) {
    yield [t("联系国家协调方", "Contact the national coordinator"), describeSuspension(data.localSuspension).title];
  } else if (standing.isDataLate && province.catchUp) {
    yield [t("等待状态日志收完", "Wait for the province's status log to finish downloading")];
  } else if (standing.isDataLate && province.local) {
    yield [t("检查本省的领导节点和清单", "Check your cluster's leader, the trust list and the national list"), province.oldest];
  } else if (standing.isDataLate) {
    const freshProvinceCount = data.provinces.filter((q) => !q.local && q.standing === "fresh").length;
    const peers = province.peers ?? [];
    const connectedCount = peers.filter((peer) => peer.connected).length;
    yield [
      freshProvinceCount
        ? t(
            `其他 ${freshProvinceCount} 个省的数据及时，问题多半在对方一侧`,
            `Data from other provinces (${freshProvinceCount}) is fresh, so the problem is probably on that province's side`
          )
        : t("先检查本省的网络", "Check your own network first"),
      t(
        `本节点连上了 ${peers.length} 个对端中的 ${connectedCount} 个。`,
        `This node is connected to ${connectedCount} of ${peers.length} peers.`
      ),
    ];
    yield [t("联系该省平台值班", "Contact that province's engineer on duty")];
  }

  if (province.overdue) {
    yield [overdueTask(province).title, overdueTask(province).text];
  }

  for (const task of renewalTasks(data)) {
    if (task.href === standing.href) {
      yield [task.title, [task.text, " ", task.detail]];
    }
  }
}

function provinceFacts(province, search, entry) {
  const { have: fetchedEntries, of: totalEntries } = province.catchUp ?? {};
  const fetchingLabel = t("正在接收日志", "Fetching the log");
  return definitionList(
    [t("国家清单中的状态", "In the national list"), statusLabels[province.status]],
    [t("起始日", "Since"), entry && formatDate(entry.since)],
    [t("原因", "Reason"), entry?.reason],
    [
      t("最近一次声明", "Latest head"),
      province.issued &&
        t(
          `第 ${province.sequence} 号，${formatDayAndTime(province.issued)} 签发`,
          `no. ${province.sequence}, ${formatDayAndTime(province.issued)}`
        ),
    ],
    [
      t("落后", "Lag"),
      t(`声明 ${province.headLag} 个，状态日志 `, `${province.headLag} heads, `) + formatEntryCount(province.logLag),
    ],
    [
      t("信任清单", "Trust list"),
      search &&
        t(
          `第 ${search.trustList} 号，${formatDate(search.nextUpdate)}前有效`,
          `no. ${search.trustList}, until ${formatDate(search.nextUpdate)}`
        ),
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
      h("td", statusIcon("no"), t(" 未被接受", " refused")),
      h("td", anchor.name),
      h("td", { colspan: 2 }, refusal.detail, " ", h("code", refusal.code)),
      expiryCell
    );
  }

  const overdueText =
    overdue &&
    (overdue.asOf
      ? t(`${formatDayAndTime(overdue.asOf)} 后没有心跳`, `no heartbeat since ${formatDayAndTime(overdue.asOf)}`)
      : t("尚未载入完毕", "not loaded yet")) + overdueSources(overdue);
  return h(
    "tr",
    h(
      "td",
      statusIcon(anchor.status === "granted" && !overdue ? "ok" : "open"),
      " ",
      statusLabels[anchor.status] ?? anchor.status
    ),
    h("td", anchor.name),
    cell(
      2,
      anchor.credentialTypes
        .map((type) => (type === "*" ? t("所有类型", "all types") : typeNames.get(type) ?? type))
        .join(", ") ||
        "–"
    ),
    cell(3, overdueText ?? describeCoverage(anchor)),
    expiryCell
  );
}

// An issuer of files without an identifier has no credential types, but does have a status log.
function describeCoverage({ coverage, credentialTypes }) {
  if (coverage === "log") {
    return t("状态日志", "status log");
  }

  return credentialTypes.length === 0 ? "–" : t("不发布，核验查不到吊销", "none: checks cannot detect revocations");
}

function describeOmissions({ anchors, matches, total }) {
  if (matches === 0 && total > 0) {
    return t("没有符合条件的信任锚。", "No anchor matches the search.");
  }

  return (
    matches > anchors.length &&
    t(
      `共 ${formatCount(matches)} 个，只显示前 ${anchors.length} 个。请按名称或代码查找。`,
      `Showing the first ${anchors.length} of ${formatCount(matches)}. Search by name or code.`
    )
  );
}

// Returns a text that changes when the table of anchors must be loaded again.
const anchorsVersion = (province) =>
  JSON.stringify([province?.trustListDigest, province?.refusedCount, province?.overdueCount, province?.overdue]);

export function provinceScreen(code) {
  const [headlineArea, title, tableBody] = [h("div.part"), h("span"), h("tbody")];
  const finder = searchBox(loadAnchors);
  const element = h(
    "div.page",
    breadcrumb(),
    headlineArea,
    sheet(
      title,
      finder.element,
      scrollRegion(headings[1], h("table.stack", tableHeader(...headings), tableBody))
    )
  );
  let data, province, search, nationalList;
  let latestRequestID = 0;

  function render() {
    if (!province) {
      return fill(headlineArea, headline("open", t("国家清单中没有这个省份", "This province is not in the national list")));
    }

    const standing = describeStanding(province);
    const stepItems = [...recommendedSteps(data, province)].map(([step, text], i) =>
      h("li", h("span.by", i + 1), h("div", h("b", step), h("p", text)))
    );
    fill(
      headlineArea,
      headline(standing.kind, standing.title, standing.text),
      h(
        "div.two",
        stepItems.length > 0 && h("div", sheet(t("现在请", "What to do"), null, h("ol.todo.nth", stepItems))),
        sheet(
          t("现状", "State"),
          null,
          h("div.pad", provinceFacts(province, search, nationalList?.provinces.find((entry) => entry.code === code)))
        )
      )
    );
    if (!search) {
      fill(tableBody);
      return fill(title, t("还没有读到信任清单", "The trust list has not been loaded yet"));
    }

    const { refusedCount } = province;
    fill(
      title,
      t(`信任锚 ${formatCount(search.total)} 个`, `Anchors: ${formatCount(search.total)}`),
      refusedCount > 0 && t(`，其中 ${refusedCount} 个未被接受`, `, ${refusedCount} refused`)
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
    const path = `../v1/trust-lists/${code}/anchors?search=${encodeURIComponent(finder.value())}`;
    const result = await api(path, { timeout: 30_000 }).catch(() => null);
    if (requestID === latestRequestID) {
      search = result;
      render();
    }
  }

  async function update(newData) {
    const oldVersion = anchorsVersion(province);
    data = newData;
    province = data.provinces.find((q) => q.province === code);
    render();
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
