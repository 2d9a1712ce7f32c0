// The state of the country: one sentence, what is due, lists that wait for signatures, warnings,
// and the members.

import { nodeAddress } from "../lib/api.js";
import { columns, count, headline, linkGrid, pairs, redraw, scrolling, sheet } from "../lib/dashboard.js";
import { h, sign } from "../lib/dom.js";
import { date, duration, t, when } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import { coverage, dataAge, dueSheet, held, trustListEnd } from "./member.js";
import { get, listNumber, memberLink, muted, part, say, signs } from "./parts.js";

const needsAttention = (m) => signs[m.level] !== "ok";

function draftSheet(d, inForce) {
  const keys = (ids) => ids.length > 0 && ids.map((id) => h("span.mono.key-id", { title: id }, id.slice(0, 16), " "));
  return h(
    "section.says.draft",
    h(
      "p.who",
      d.emergency
        ? t("紧急清单，尚未生效", "Emergency list, not yet in force")
        : t("国家清单草稿，尚未生效", "Draft national list, not yet in force")
    ),
    h(
      "h2.what",
      t(
        `第 ${d.number} 号清单已有 ${d.signed.length} 个签名，还差 ${d.missing} 个`,
        `Signatures on list ${d.number}: ${d.signed.length} collected, ${d.missing} more needed`
      )
    ),
    d.number > inForce + 1 &&
      h("p", t(`它要等第 ${d.number - 1} 号先生效。`, `List ${d.number - 1} must take effect first.`)),
    d.warnings.map((text) => h("p.caution", sign("open"), say(text))),
    h("ul", d.changes.map((text) => h("li", say(text)))),
    pairs(
      [t("起草于", "Drafted"), when(d.issued)],
      [t("已签名的密钥", "Signed by"), keys(d.signed)],
      [t("未签名的密钥", "Not signed by"), keys(d.unsigned)],
      [t("摘要", "Digest"), h("span.mono", d.digest)]
    ),
    h(
      "p",
      t(
        "清单只在本节点等待。签名人在自己的电脑上运行下面的命令，以命令显示的变更为准：",
        "The draft is stored only on this node. Each signer should run the following command on their own machine, and trust only the changes that the command shows:"
      )
    ),
    h("p.code", `hutong national sign --node ${nodeAddress}`)
  );
}

function nationalSheet(l) {
  if (!l) {
    return null;
  }

  return sheet(
    t("国家清单", "National list"),
    muted(t("本节点正在使用的", "in force on this node")),
    h(
      "div.inside",
      pairs(
        [t("编号", "Number"), listNumber(l.sequence)],
        [
          t("分叉", "Fork"),
          l.forks && [
            sign(l.contested ? "no" : "ok"),
            " ",
            l.forks.map(listNumber).join(t("、", ", ")),
            l.contested ? t("，尚未解决", ", unresolved") : t("，已解决", ", resolved"),
          ],
        ],
        [t("签发", "Issued"), when(l.issued)],
        [t("有效期至", "Expires"), when(l.nextUpdate)],
        [t("格式版本", "Format version"), l.formatVersion],
        [
          t("最早到期的根", "First root to expire"),
          l.roots.length > 0 && [l.roots[0].name, t("，", ", "), date(l.roots[0].until)],
        ],
        [t("摘要", "Digest"), h("span.mono", l.digest)]
      )
    )
  );
}

function tile(m) {
  if (!m) {
    return null;
  }

  const href = `#member=${m.province}`;
  const note = m.issued ? duration(m.ageSeconds) : t("没有数据", "no data");
  if (!needsAttention(m)) {
    return { href, note, kind: m.local ? "own" : "" };
  }

  return { href, note: say(m.state), sign: signs[m.level], kind: { urgent: "gone", warning: "stale" }[m.level] };
}

function memberTable({ members, now }) {
  const heads = [
    t("成员", "Member"),
    t("状态", "State"),
    t("持有的国家清单", "National list in use"),
    t("数据更新于", "Data updated"),
    t("格式版本", "Format version"),
    t("签发机关", "Authorities"),
    t("吊销信息", "Revocations"),
    t("心跳超时", "Overdue"),
    t("证书将到期", "Expiring certificates"),
    t("信任清单到期", "Trust list expires"),
  ];
  const row = (m) => {
    const known = (value) => (m.trustList ? value : t("未知", "unknown"));
    const some = (n) => known(n > 0 ? h("b", count(n)) : muted("0"));
    const cells = [
      held(m),
      dataAge(m),
      m.formatVersion || t("未知", "unknown"),
      known(count(m.authorities.total)),
      known(coverage(m.authorities)),
      some(m.authorities.overdue),
      some(m.authorities.ending),
      trustListEnd(m, now),
    ];
    return h(
      `tr.${needsAttention(m) ? signs[m.level] : ""}`,
      h("td", memberLink(m)),
      h("td", sign(signs[m.level]), " ", say(m.state)),
      cells.map((cell, i) => h("td", { "data-h": heads[i + 2] }, cell))
    );
  };

  const rows = [...members.filter(needsAttention), ...members.filter((m) => !needsAttention(m))].map(row);
  return sheet(
    t(`${members.length} 个成员`, `${members.length} members`),
    muted(t("有问题的在上面", "problems listed first")),
    scrolling(heads[0], h("table.stack.members", columns(...heads), h("tbody", rows)))
  );
}

export function overviewScreen() {
  const [due, grid, national, table] = [h("div.part"), h("div.part"), h("div.part"), h("div.part")];
  const state = part(
    t("全国现状", "the national overview"),
    () => get("country"),
    (c) => {
      const describe = (code) => tile(c.members.find((m) => m.province === code));
      redraw(due, dueSheet(c.due, c.now));
      redraw(
        grid,
        sheet(
          t("各成员", "Members"),
          muted(t("数据多久前更新，或出了什么问题", "data age or current problem")),
          linkGrid(describe, c.members.map((m) => m.province))
        )
      );
      redraw(national, nationalSheet(c.nationalList));
      redraw(table, memberTable(c));
      return headline(signs[c.level], say(c.headline), say(c.summary));
    },
    [due, grid, national, table]
  );
  const drafts = part(
    t("等待签名的清单", "the lists awaiting signatures"),
    () => get("national-drafts"),
    (all) => all.drafts.map((d) => draftSheet(d, all.inForce))
  );
  const warnings = part(
    t("可疑变更", "the warnings"),
    () => get("country/changes"),
    (changes) => warningSheet(changes, 3)
  );
  return {
    element: h(
      "div.parts",
      state.element,
      h("div.ops", h("div", due, drafts.element, grid), h("div", warnings.element, national)),
      table
    ),
    parts: [state, drafts, warnings],
  };
}
