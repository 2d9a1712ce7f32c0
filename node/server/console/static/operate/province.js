// One province: its standing, what to do, and its issuing authorities.

import { columns, count, headline, pairs, scrolling, sheet } from "../lib/dashboard.js";
import { fill, h, sign } from "../lib/dom.js";
import { date, t, when } from "../lib/text.js";
import { namesIn } from "../lib/types.js";
import { signedList } from "./data.js";
import { crumb, entries } from "./parts.js";
import { standing, suspension } from "./standing.js";
import { renewalTasks, overdueSources, overdueTask } from "./tasks.js";

const maxRows = 200;

const statuses = {
  admitted: t("已接入", "admitted"),
  granted: t("已授权", "granted"),
  suspended: t("已暂停", "suspended"),
  withdrawn: t("已退出", "withdrawn"),
};

const names = [
  t("登记", "Listing"),
  t("机关", "Authority"),
  t("可签发", "May issue"),
  t("状态发布", "Status source"),
  t("证书到期", "Certificate expires"),
];

function* steps(data, p) {
  const s = standing(p);
  if (s.disputed) {
    yield [t("联系国家协调方", "Contact the national coordinator"), p.equivocation ?? p.shrunk];
  }

  if (data.suspended && (s.late || p.province === data.suspended.province)) {
    yield [t("联系国家协调方", "Contact the national coordinator"), suspension(data.suspended).title];
  } else if (s.late && p.catchUp) {
    yield [t("等待状态日志收完", "Wait for the province's status log to finish downloading")];
  } else if (s.late && p.local) {
    yield [t("检查本省的领导节点和清单", "Check your cluster's leader, the trust list and the national list"), p.oldest];
  } else if (s.late) {
    const others = data.provinces.filter((q) => !q.local && q.standing === "fresh").length;
    const peers = p.peers ?? [];
    const connected = peers.filter((peer) => peer.connected).length;
    yield [
      others
        ? t(
            `其他 ${others} 个省的数据及时，问题多半在对方一侧`,
            `Data from other provinces (${others}) is fresh, so the problem is probably on that province's side`
          )
        : t("先检查本省的网络", "Check your own network first"),
      t(
        `本节点连上了 ${peers.length} 个对端中的 ${connected} 个。`,
        `This node is connected to ${connected} of ${peers.length} peers.`
      ),
    ];
    yield [t("联系该省平台值班", "Contact that province's engineer on duty")];
  }

  if (p.overdue) {
    yield [overdueTask(p).title, overdueTask(p).text];
  }

  for (const task of renewalTasks(data)) {
    if (task.href === s.href) {
      yield [task.title, [task.text, " ", task.detail]];
    }
  }
}

function facts(p, list, entry) {
  const { have, of } = p.catchUp ?? {};
  const fetching = t("正在接收日志", "Fetching the log");
  return pairs(
    [t("国家清单中的状态", "In the national list"), statuses[p.status]],
    [t("起始日", "Since"), entry && date(entry.since)],
    [t("原因", "Reason"), entry?.reason],
    [
      t("最近一次声明", "Latest head"),
      p.issued && t(`第 ${p.sequence} 号，${when(p.issued)} 签发`, `no. ${p.sequence}, ${when(p.issued)}`),
    ],
    [t("落后", "Lag"), t(`声明 ${p.headLag} 个，状态日志 `, `${p.headLag} heads, `) + entries(p.logLag)],
    [
      t("信任清单", "Trust list"),
      list &&
        t(
          `第 ${list.version} 号，${date(list.nextUpdate)}前有效`,
          `no. ${list.version}, until ${date(list.nextUpdate)}`
        ),
    ],
    [t("状态日志", "Status log"), entries(p.log.size)],
    [
      fetching,
      of && [`${count(have)} / ${entries(of)}`, h("progress", { value: have, max: of, "aria-label": fetching })],
    ],
    [t("最近错误", "Latest error"), p.lastError && [p.lastErrorAt && when(p.lastErrorAt), " ", p.lastError]]
  );
}

// Returns the end of a base64 certificate's Validity (RFC 5280, 4.1.2.5), for display only.
function certificateEnd(certificate) {
  const [, digits] =
    /\x30[\x1e\x20\x22](?:\x17\x0d|\x18\x0f)\d+Z(?:\x17\x0d|\x18\x0f)(\d{12}|\d{14})Z/.exec(atob(certificate)) ?? [];
  if (!digits) {
    return "–";
  }

  return date(
    digits.padStart(14, digits < "5" ? "20" : "19").replace(/(....)(..)(..)(..)(..)(..)/, "$1-$2-$3T$4:$5:$6Z")
  );
}

function anchorRow(a, refusal, overdue, types) {
  const cell = (i, text) => h("td", { "data-h": names[i] }, text);
  const end = cell(4, certificateEnd(a.certificate));
  if (refusal) {
    return h(
      "tr.no",
      h("td", sign("no"), t(" 未被接受", " refused")),
      h("td", a.name),
      h("td", { colspan: 2 }, refusal.detail, " ", h("code", refusal.code)),
      end
    );
  }

  const quiet =
    overdue &&
    (overdue.asOf
      ? t(`${when(overdue.asOf)} 后没有心跳`, `no heartbeat since ${when(overdue.asOf)}`)
      : t("尚未载入完毕", "not loaded yet")) + overdueSources(overdue);
  return h(
    "tr",
    h("td", sign(a.status === "granted" && !overdue ? "ok" : "open"), " ", statuses[a.status] ?? a.status),
    h("td", a.name),
    cell(
      2,
      a.credentialTypes
        .map((type) => (type === "*" ? t("所有类型", "all types") : types.get(type) ?? type))
        .join(", ") ||
        "–"
    ),
    cell(
      3,
      a.credentialTypes.length === 0
        ? "–"
        : quiet ??
            (a.statusCoverage.kind === "log"
              ? t("状态日志", "status log")
              : t("不发布，核验查不到吊销", "none: checks cannot detect revocations"))
    ),
    end
  );
}

export function provinceScreen(code) {
  const [top, title, rows] = [h("div.part"), h("span"), h("tbody")];
  const search = h("input", { type: "search", oninput: () => draw() });
  const element = h(
    "div.page",
    crumb(),
    top,
    sheet(
      title,
      h("label.find", t("查找 ", "Find "), search),
      scrolling(names[1], h("table.stack", columns(...names), rows))
    )
  );
  let data, p, list, national;

  function draw() {
    if (!p) {
      return fill(top, headline("open", t("国家清单中没有这个省份", "This province is not in the national list")));
    }

    const s = standing(p);
    const todo = [...steps(data, p)].map(([step, text], i) =>
      h("li", h("span.by", i + 1), h("div", h("b", step), h("p", text)))
    );
    fill(
      top,
      headline(s.kind, s.title, s.text),
      h(
        "div.two",
        todo.length > 0 && h("div", sheet(t("现在请", "What to do"), null, h("ol.todo.nth", todo))),
        sheet(
          t("现状", "State"),
          null,
          h("div.pad", facts(p, list, national?.provinces.find((entry) => entry.code === code)))
        )
      )
    );
    if (!list) {
      return fill(title, t("还没有读到信任清单", "The trust list has not been loaded yet"));
    }

    const refused = new Map(p.refusedAnchors?.map((r) => [r.id, r]));
    fill(
      title,
      t(`签发机关 ${list.anchors.length} 个`, `Authorities: ${list.anchors.length}`),
      refused.size > 0 && t(`，其中 ${refused.size} 个未被接受`, `, ${refused.size} refused`)
    );
    const overdue = new Map(p.overdue?.map((s) => [s.authority, s]));
    const types = namesIn(national?.catalogue);
    const found = list.anchors
      .filter((a) => `${a.name} ${a.id} ${a.authority}`.toLowerCase().includes(search.value.trim().toLowerCase()))
      .sort((a, b) => refused.has(b.id) - refused.has(a.id) || overdue.has(b.authority) - overdue.has(a.authority));
    fill(
      rows,
      found.slice(0, maxRows).map((a) => anchorRow(a, refused.get(a.id), overdue.get(a.authority), types)),
      found.length > maxRows &&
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
  async function update(next) {
    data = next;
    p = data.provinces.find((q) => q.province === code);
    draw();
    if (p?.trustList && (list?.version !== p.trustList || list.epoch !== p.epoch)) {
      list = await signedList(`trust-lists/${code}`).catch(() => null);
    }

    if (national?.sequence !== data.node.nationalList?.sequence) {
      national = await signedList("national-list").catch(() => null);
    }

    draw();
  }

  return { element, update };
}
