// One member: what is due for it, its state, the evidence against it, its authorities and its
// history.

import { columns, count, headline, pairs, redraw, sheet } from "../lib/dashboard.js";
import { h, sign } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { ago, date, duration, t, when } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import { historySheet } from "./history.js";
import { get, listNumber, muted, nothing, part, say, signs } from "./parts.js";

const unknown = t("未知", "unknown");

const comparisons = {
  older: t("（不是最新的）", " (out of date)"),
  newer: t("（比本节点的新）", " (newer than this node's)"),
  rival: t("（内容不同）", " (content differs)"),
};

const coverages = { log: t("写入状态日志", "in the status log"), none: t("不报送", "not reported") };

/** Says which national list a member holds. */
export function held(m) {
  if (!m.nationalList) {
    return unknown;
  }

  return comparisons[m.holds] ? h("b", listNumber(m.nationalList), comparisons[m.holds]) : listNumber(m.nationalList);
}

export const dataAge = (m) => (m.issued ? ago(m.ageSeconds) : t("从未收到", "never"));

/** Says how many of a member's authorities report their revocations. */
export const coverage = ({ total, none }) =>
  none > 0
    ? h("b", t(`${count(none)} 个不报送`, `${count(none)} not reporting`))
    : total > 0
      ? t("全部报送", "all reporting")
      : "–";

export function trustListEnd(m, now) {
  if (!m.trustListUntil) {
    return unknown;
  }

  return Date.parse(m.trustListUntil) < Date.parse(now) ? h("b", t("已过期", "expired")) : date(m.trustListUntil);
}

function dueRow(d, now, linked) {
  const left = (Date.parse(d.until) - Date.parse(now)) / 1000;
  const by =
    { urgent: t("现在", "Now"), notice: left > 0 ? duration(left) : t("留意", "Note") }[d.level] ?? t("今天", "Today");
  const note = d.until
    ? t(`期限 ${when(d.until)}`, `deadline ${when(d.until)}`)
    : d.since && t(`${when(d.since)} 起`, `since ${when(d.since)}`);
  return h(
    "li",
    h("span.by", by),
    h(
      "div",
      h("b", say(d.title)),
      h("p", say(d.text)),
      h("p", t("由谁处理：", "Responsible: "), say(d.who), note && ` · ${note}`),
      d.command && h("p.code", d.command)
    ),
    linked && d.members?.length === 1 && h("a.button", { href: `#member=${d.members[0]}` }, t("看详情", "See details"))
  );
}

/** Lists what is due, if anything is. With linked, an item about one member leads to it. */
export const dueSheet = (due, now, linked = true) =>
  due.length > 0 &&
  sheet(
    t("要处理的事", "To do"),
    muted(t("最急的在上面", "most urgent first")),
    h("ol.todo", due.map((d) => dueRow(d, now, linked)))
  );

function facts(m, now) {
  const a = m.authorities;
  const kinds = Object.entries(coverages)
    .filter(([kind]) => a[kind] > 0)
    .map(([kind, text]) => t(`${count(a[kind])} 个${text}`, `${count(a[kind])} ${text}`));
  return sheet(
    t("现状", "State"),
    null,
    h(
      "div.inside",
      pairs(
        [t("持有的国家清单", "National list in use"), held(m)],
        [t("数据更新于", "Data updated"), [dataAge(m), m.issued && t(`（${when(m.issued)}）`, ` (${when(m.issued)})`)]],
        [t("程序的格式版本", "Format version"), m.formatVersion || unknown],
        [
          t("信任清单", "Trust list"),
          m.trustList
            ? t(
                `第 ${m.trustList} 版，${count(m.anchors)} 个信任锚`,
                `version ${m.trustList}, ${count(m.anchors)} anchors`
              )
            : unknown,
        ],
        [t("信任清单到期", "Trust list expires"), trustListEnd(m, now)],
        [t("签发机关的吊销信息", "Revocation reporting"), kinds.join(t("，", ", "))],
        [t("最早到期的证书", "Earliest certificate expiry"), a.firstEnd && date(a.firstEnd)]
      )
    )
  );
}

const story = (title, items) =>
  items.length > 0 &&
  sheet(title, null, h("ul.story", items.map(([text, note]) => h("li", sign("no"), h("b", text), h("span", note)))));

function authoritySheet({ member, authorities, next }, from) {
  const heads = [
    t("名称", "Name"),
    t("代码", "Code"),
    t("吊销信息", "Revocations"),
    t("最近心跳", "Last issuer heartbeat"),
    t("证书到期", "Certificate expires"),
  ];
  const heartbeat = (a) => [
    a.overdue && h("b", t("心跳超时 ", "overdue ")),
    a.asOf ? when(a.asOf) : !a.interval && muted(t("未设间隔", "no interval set")),
  ];
  const row = (a) =>
    h(
      a.overdue || a.ending ? "tr.open" : "tr",
      h("td", a.name),
      h("td.mono", a.authority),
      [coverages[a.coverage], heartbeat(a), a.ending ? h("b", date(a.until)) : date(a.until)].map((cell, i) =>
        h("td", { "data-h": heads[i + 2] }, cell)
      )
    );
  if (authorities.length === 0) {
    return sheet(
      t("签发机关", "Authorities"),
      null,
      nothing(
        member.trustList
          ? t("没有签发机关。", "This member has no authorities.")
          : t("本节点没有它的信任清单。", "This node does not have the member's trust list.")
      )
    );
  }

  const range = `${count(from + 1)}–${count(from + authorities.length)} / ${count(member.authorities.total)}`;
  return sheet(
    t("签发机关", "Authorities"),
    muted(
      t("有问题的在上面 · ", "problems listed first · "),
      range,
      next && [" · ", h("a", { href: `#member=${member.province}&from=${next}` }, t("下一页", "Next page"))]
    ),
    h("table.stack", columns(...heads), h("tbody", authorities.map(row)))
  );
}

/** query has member, and may have from, which continues the authorities. */
export function memberScreen(query) {
  const [code, from] = [query.get("member"), Number(query.get("from")) || 0];
  const [left, right, table] = [h("div.part"), h("div.part"), h("div.part")];
  const state = part(
    t("该成员的现状", "the member's state"),
    () => get(`country/members/${code}?from=${from}`),
    (detail) => {
      const { member: m, now } = detail;
      redraw(
        left,
        dueSheet(detail.due, now, false),
        story(
          t("不利证据", "Evidence against this member"),
          (m.evidence ?? []).map((e) => [say(e.text), e.since && when(e.since)])
        ),
        story(t("被拒绝的信任锚", "Refused anchors"), detail.refusedAnchors.map((a) => [a.id, a.detail]))
      );
      redraw(right, facts(m, now));
      redraw(table, authoritySheet(detail, from));
      return headline(
        signs[m.level],
        say(m.name) + t("：", ": ") + say(m.state),
        t("成员代码 ", "Member ") + m.province
      );
    },
    [left, right, table]
  );
  const history = part(
    t("该成员的变更", "the member's changes"),
    () => get(`country/changes?province=${code}`),
    (changes) => [changes.warnings.length > 0 && warningSheet(changes), historySheet(changes)]
  );
  return {
    element: h("div.parts", state.element, h("div.ops", h("div", left, history.element), h("div", right)), table),
    parts: [state, history],
  };
}
