// The overview: one sentence, what is due, the provinces, the nodes and the plots.

import { count, headline, linkGrid, redraw, sheet } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { clock, date, duration, t } from "../lib/text.js";
import { crlSheet } from "./crls.js";
import { memberTable } from "./members.js";
import { mirrorSheet } from "./mirrors.js";
import { plots } from "./plots.js";
import { standing, suspension } from "./standing.js";
import { checkName, tasks } from "./tasks.js";

const later = (data, task) => task.until && data.age(task.until) < 0 && date(task.until) !== date(data.now);

function sentence(data, all) {
  if (data.suspended) {
    return headline("no", suspension(data.suspended).title, suspension(data.suspended).text);
  }

  const fatal = data.failed.find((check) => !["leader", "recovery"].includes(check.name));
  if (fatal) {
    return headline("no", t("本节点现在不能核验", "This node cannot check credentials right now"), checkName(fatal));
  }

  if (data.failed.length > 0) {
    return headline(
      "open",
      t("核验正常，但不能更新证照状态", "Verification is working, but statuses cannot be changed"),
      checkName(data.failed[0])
    );
  }

  const admitted = data.provinces.filter((p) => p.status === "admitted");
  const fresh = admitted.filter((p) => p.standing === "fresh").length;
  const coming = all.filter((task) => later(data, task)).length;
  const today = all.length - coming;
  let title = t("核验服务正常，今天没有要处理的事", "Verification is working; nothing is due today");
  if (today > 0) {
    title = t(`核验服务正常，今天有 ${today} 件事要处理`, `Verification is working; tasks due today: ${today}`);
  }

  if (all.length === 0 && fresh === admitted.length && data.healthy === data.voters) {
    title = t("一切正常，没有要处理的事", "Everything is working; no action is needed");
  }

  return headline("ok", title, [
    t(
      `已接入 ${admitted.length} 个省份，${fresh} 个数据及时。`,
      `Provinces: ${admitted.length} connected, ${fresh} with fresh data. `
    ),
    coming > 0 && t(`另有 ${coming} 件事将在一个月内到期。`, `Other tasks due within a month: ${coming}.`),
  ]);
}

function taskRow(data, task) {
  let by = task.urgent ? t("现在", "Now") : t("今天", "Today");
  if (later(data, task)) {
    by = duration(-data.age(task.until));
  }

  const note = task.until
    ? date(task.until).replace(/^\d+年| \d+$/, "")
    : task.since && t(`${clock(task.since)} 起`, `since ${clock(task.since)}`);
  return h(
    "li",
    h("span.by", by, h("small", note)),
    h("div", h("b", task.title), h("p", task.text)),
    task.href &&
      h(
        "a.button",
        { href: task.href },
        task.href === "#members" ? t("查看节点", "See nodes") : t("看详情", "See details")
      )
  );
}

function tile(p) {
  if (!p) {
    return null;
  }

  const { kind, word, href } = standing(p);
  if (kind !== "ok") {
    return {
      href,
      sign: kind,
      kind: kind === "no" ? "gone" : "stale",
      note: p.standing === "stale" ? duration(p.ageSeconds) : word,
    };
  }

  return {
    href,
    kind: p.local ? "own" : "",
    note: p.logLag ? t(`落后 ${count(p.logLag)} 条`, `${count(p.logLag)} behind`) : duration(p.ageSeconds),
  };
}

export function overviewScreen() {
  const element = h("div.page");

  function update(data) {
    const all = tasks(data);
    redraw(
      element,
      sentence(data, all),
      h(
        "div.ops",
        h(
          "div",
          all.length > 0 &&
            sheet(
              t("要处理的事", "To do"),
              h("span.muted", t("最急的在上面", "most urgent first")),
              h("ol.todo", all.map((task) => taskRow(data, task)))
            ),
          sheet(
            t("各省数据", "Provinces"),
            h("span.muted", t("数据多久前更新，收到不全时显示落后条数", "data age, or number of entries behind")),
            linkGrid(
              (code) => tile(data.provinces.find((p) => p.province === code)),
              data.provinces.map((p) => p.province)
            )
          ),
          mirrorSheet(data),
          crlSheet(data)
        ),
        h(
          "div",
          sheet(
            t("本省节点", "Nodes"),
            h("a", { href: "#members" }, t("管理节点和备份", "Nodes and backup")),
            memberTable(data)
          ),
          plots(data)
        )
      )
    );
  }

  return { element, update };
}
