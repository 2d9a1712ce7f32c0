// Lists a province's issuing authorities with their heartbeat, certificate expiry and coverage.

import { api } from "./api.js";
import { createPanel, emptyMessage, formatCount, muted, searchBox, sheet, tableHeader } from "./dashboard.js";
import { h } from "./dom.js";
import { formatAge, formatDate, formatDuration, t } from "./text.js";

/** Loads an api.MemberDetail: a province's counts, and one page of the authorities that match. */
export const fetchMemberDetail = (code, search = "", offset = 0) =>
  api(`../v1/country/members/${code}?from=${offset}&search=${encodeURIComponent(search)}`, { timeout: 20_000 });

function describeHeartbeat({ interval, overdue, asOf }, now) {
  if (!interval) {
    return muted(t("未要求", "not required"));
  }

  const age = asOf ? formatAge((Date.parse(now) - Date.parse(asOf)) / 1000) : t("尚未收到", "none yet");
  return [
    overdue ? h("b", t(`${age}（已超时）`, `${age} (overdue)`)) : age,
    h("small.muted", t(`间隔 ${formatDuration(interval)}`, `interval ${formatDuration(interval)}`)),
  ];
}

function describeExpiry({ until, ending }, now) {
  if (!ending) {
    return formatDate(until);
  }

  const hasExpired = Date.parse(until) < Date.parse(now);
  return h("b", formatDate(until), hasExpired ? t("（已过期）", " (expired)") : t("（即将到期）", " (soon)"));
}

/** Creates the table of the authorities in an api.MemberDetail. renderName may turn names into links. */
export function authorityTable({ member, authorities, now }, renderName = (authority) => authority.name) {
  if (!member.trustList) {
    return emptyMessage(t("本节点尚未收到信任清单。", "This node does not have the trust list."));
  }

  if (member.authorities.total === 0) {
    return emptyMessage(t("尚未登记签发机关。", "No authority has been enrolled."));
  }

  if (authorities.length === 0) {
    return emptyMessage(t("未找到符合条件的签发机关。", "No authority matches the search."));
  }

  // Another province's head gives only a lower bound for the time of a heartbeat.
  const headings = [
    t("名称", "Name"),
    t("统一社会信用代码", "Code"),
    member.local ? t("最近心跳", "Last heartbeat") : t("最近心跳不早于", "Last heartbeat no earlier than"),
    t("证书有效期至", "Certificate expires"),
    t("吊销报送承诺", "Revocation commitment"),
  ];
  const renderRow = (authority) => {
    const cells = [
      describeHeartbeat(authority, now),
      describeExpiry(authority, now),
      authority.coverage === "log" ? t("已承诺", "committed") : h("b", t("未承诺", "not committed")),
    ];
    return h(
      authority.overdue || authority.ending ? "tr.open" : "tr",
      h("td", renderName(authority)),
      h("td.mono", authority.authority),
      cells.map((cell, i) => h("td", { "data-h": headings[i + 2] }, cell))
    );
  };

  return h("table.stack.authorities", tableHeader(...headings), h("tbody", authorities.map(renderRow)));
}

function pager({ authorities, matches, next }, offset, showPage) {
  const range = `${formatCount(offset + 1)}–${formatCount(offset + authorities.length)}`;
  const pageLink = (from, text) => [
    " · ",
    h("button.link", { type: "button", "data-key": text, onclick: () => showPage(from) }, text),
  ];
  return h(
    "p.inside.muted",
    t(`第 ${range} 个，共 ${formatCount(matches)} 个`, `${range} of ${formatCount(matches)}`),
    offset > 0 && pageLink(0, t("首页", "First page")),
    next && pageLink(next, t("下一页", "Next page"))
  );
}

/**
 * Creates the searchable sheet of a province's authorities, those with problems first. It is a
 * panel (see createPanel) that also has searchText(). onSearch is called when that text changes.
 * renderLocalName is passed to authorityTable if the province is the node's own.
 */
export function authoritySheet(code, onSearch = () => {}, renderLocalName) {
  const total = h("span");
  let offset = 0;
  const finder = searchBox(() => {
    showPage(0);
    onSearch();
  });
  const tablePanel = createPanel(
    t("签发机关", "the authorities"),
    () => fetchMemberDetail(code, finder.value(), offset),
    (detail) => {
      const count = formatCount(detail.member.authorities.total);
      total.textContent = detail.member.trustList ? t(`（${count} 个）`, `: ${count}`) : "";
      const table = authorityTable(detail, detail.member.local ? renderLocalName : undefined);
      return [(offset > 0 || Boolean(detail.next)) && pager(detail, offset, showPage), table];
    }
  );

  function showPage(from) {
    offset = from;
    tablePanel.load();
  }

  return {
    element: sheet([t("签发机关", "Authorities"), total], finder.element, tablePanel.element),
    load: tablePanel.load,
    searchText: finder.value,
  };
}
