// One province: its standing, what to do, and its issuing authorities.

import { definitionList, formatCount, headline, scrollRegion, sheet, tableHeader } from "../lib/dashboard.js";
import { fill, h, statusIcon } from "../lib/dom.js";
import { formatDate, formatDayAndTime, t } from "../lib/text.js";
import { typeNamesByCode } from "../lib/types.js";
import { breadcrumb, formatEntryCount } from "./components.js";
import { fetchSignedList } from "./data.js";
import { describeStanding, describeSuspension } from "./standing.js";
import { overdueSources, overdueTask, renewalTasks } from "./tasks.js";

const maxRows = 200;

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

function provinceFacts(province, trustList, entry) {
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
      trustList &&
        t(
          `第 ${trustList.version} 号，${formatDate(trustList.nextUpdate)}前有效`,
          `no. ${trustList.version}, until ${formatDate(trustList.nextUpdate)}`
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

// Returns the end of a base64 certificate's Validity (RFC 5280, 4.1.2.5), for display only.
function certificateExpiry(certificate) {
  const [, digits] =
    /\x30[\x1e\x20\x22](?:\x17\x0d|\x18\x0f)\d+Z(?:\x17\x0d|\x18\x0f)(\d{12}|\d{14})Z/.exec(atob(certificate)) ?? [];
  if (!digits) {
    return "–";
  }

  return formatDate(
    digits.padStart(14, digits < "5" ? "20" : "19").replace(/(....)(..)(..)(..)(..)(..)/, "$1-$2-$3T$4:$5:$6Z")
  );
}

function anchorRow(anchor, refusal, overdue, typeNames) {
  const cell = (i, text) => h("td", { "data-h": headings[i] }, text);
  const expiryCell = cell(4, certificateExpiry(anchor.certificate));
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
    cell(
      3,
      anchor.credentialTypes.length === 0
        ? "–"
        : overdueText ??
            (anchor.statusCoverage.kind === "log"
              ? t("状态日志", "status log")
              : t("不发布，核验查不到吊销", "none: checks cannot detect revocations"))
    ),
    expiryCell
  );
}

export function provinceScreen(code) {
  const [headlineArea, title, tableBody] = [h("div.part"), h("span"), h("tbody")];
  const searchInput = h("input", { type: "search", oninput: () => render() });
  const element = h(
    "div.page",
    breadcrumb(),
    headlineArea,
    sheet(
      title,
      h("label.find", t("查找 ", "Find "), searchInput),
      scrollRegion(headings[1], h("table.stack", tableHeader(...headings), tableBody))
    )
  );
  let data, province, trustList, nationalList;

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
          h("div.pad", provinceFacts(province, trustList, nationalList?.provinces.find((entry) => entry.code === code)))
        )
      )
    );
    if (!trustList) {
      return fill(title, t("还没有读到信任清单", "The trust list has not been loaded yet"));
    }

    const refusalsByAnchor = new Map(province.refusedAnchors?.map((r) => [r.id, r]));
    fill(
      title,
      t(`签发机关 ${trustList.anchors.length} 个`, `Authorities: ${trustList.anchors.length}`),
      refusalsByAnchor.size > 0 && t(`，其中 ${refusalsByAnchor.size} 个未被接受`, `, ${refusalsByAnchor.size} refused`)
    );
    const overdue = new Map(province.overdue?.map((standing) => [standing.authority, standing]));
    const typeNames = typeNamesByCode(nationalList?.catalogue);
    const matchingAnchors = trustList.anchors
      .filter((a) => `${a.name} ${a.id} ${a.authority}`.toLowerCase().includes(searchInput.value.trim().toLowerCase()))
      .sort((a, b) =>
        refusalsByAnchor.has(b.id) - refusalsByAnchor.has(a.id) || overdue.has(b.authority) - overdue.has(a.authority));
    fill(
      tableBody,
      matchingAnchors
        .slice(0, maxRows)
        .map((a) => anchorRow(a, refusalsByAnchor.get(a.id), overdue.get(a.authority), typeNames)),
      matchingAnchors.length > maxRows &&
        h(
          "tr",
          h(
            "td",
            { colspan: 5 },
            t(`只显示前 ${maxRows} 个，请用查找。`, `Only the first ${maxRows} are shown. Search to narrow the list.`)
          )
        )
    );
  }

  // The lists are large, so they are fetched only when they have changed.
  async function update(newData) {
    data = newData;
    province = data.provinces.find((q) => q.province === code);
    render();
    if (province?.trustList && (trustList?.version !== province.trustList || trustList.epoch !== province.epoch)) {
      trustList = await fetchSignedList(`trust-lists/${code}`).catch(() => null);
    }

    if (nationalList?.sequence !== data.node.nationalList?.sequence) {
      nationalList = await fetchSignedList("national-list").catch(() => null);
    }

    render();
  }

  return { element, update };
}
