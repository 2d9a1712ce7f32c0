// The national overview: a headline, the tasks, the lists awaiting signatures, the warnings and the
// members.

import { nodeAddress } from "../lib/api.js";
import {
  definitionList,
  formatCount,
  headline,
  linkGrid,
  redraw,
  scrollRegion,
  sheet,
  tableHeader,
} from "../lib/dashboard.js";
import { h, statusIcon } from "../lib/dom.js";
import { formatDate, formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import {
  createPanel,
  fetchJSON,
  formatListNumber,
  iconByLevel,
  localizedText,
  memberLink,
  muted,
} from "./components.js";
import {
  describeCoverage,
  describeDataAge,
  describeNationalList,
  describeTrustListExpiry,
  taskSheet,
} from "./member.js";

const needsAttention = (member) => iconByLevel[member.level] !== "ok";

function draftSheet(draft, currentListNumber) {
  const renderKeyIDs = (ids) =>
    ids.length > 0 && ids.map((id) => h("span.mono.key-id", { title: id }, id.slice(0, 16), " "));
  return h(
    "section.says.draft",
    h(
      "p.who",
      draft.emergency
        ? t("紧急清单，尚未生效", "Emergency list, not yet in force")
        : t("国家清单草稿，尚未生效", "Draft national list, not yet in force")
    ),
    h(
      "h2.what",
      t(
        `第 ${draft.number} 号清单已有 ${draft.signed.length} 个签名，还差 ${draft.missing} 个`,
        `Signatures on list ${draft.number}: ${draft.signed.length} collected, ${draft.missing} more needed`
      )
    ),
    draft.number > currentListNumber + 1 &&
      h("p", t(`它要等第 ${draft.number - 1} 号先生效。`, `List ${draft.number - 1} must take effect first.`)),
    draft.warnings.map((text) => h("p.caution", statusIcon("open"), localizedText(text))),
    h("ul", draft.changes.map((text) => h("li", localizedText(text)))),
    definitionList(
      [t("起草于", "Drafted"), formatDayAndTime(draft.issued)],
      [t("已签名的密钥", "Signed by"), renderKeyIDs(draft.signed)],
      [t("未签名的密钥", "Not signed by"), renderKeyIDs(draft.unsigned)],
      [t("摘要", "Digest"), h("span.mono", draft.digest)]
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

function nationalListSheet(list) {
  if (!list) {
    return null;
  }

  return sheet(
    t("国家清单", "National list"),
    muted(t("本节点正在使用的", "in force on this node")),
    h(
      "div.inside",
      definitionList(
        [t("编号", "Number"), formatListNumber(list.sequence)],
        [
          t("分叉", "Fork"),
          list.forks && [
            statusIcon(list.contested ? "no" : "ok"),
            " ",
            list.forks.map(formatListNumber).join(t("、", ", ")),
            list.contested ? t("，尚未解决", ", unresolved") : t("，已解决", ", resolved"),
          ],
        ],
        [t("签发", "Issued"), formatDayAndTime(list.issued)],
        [t("有效期至", "Expires"), formatDayAndTime(list.nextUpdate)],
        [t("格式版本", "Format version"), list.formatVersion],
        [
          t("最早到期的根", "First root to expire"),
          list.roots.length > 0 && [list.roots[0].name, t("，", ", "), formatDate(list.roots[0].until)],
        ],
        [t("摘要", "Digest"), h("span.mono", list.digest)]
      )
    )
  );
}

function memberTile(member) {
  if (!member) {
    return null;
  }

  const href = `#member=${member.province}`;
  const note = member.issued ? formatDuration(member.ageSeconds) : t("没有数据", "no data");
  if (!needsAttention(member)) {
    return { href, note, kind: member.local ? "own" : "" };
  }

  return {
    href,
    note: localizedText(member.state),
    icon: iconByLevel[member.level],
    kind: { urgent: "gone", warning: "stale" }[member.level],
  };
}

function memberTable({ members, now }) {
  const headings = [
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
  const renderRow = (member) => {
    const valueIfKnown = (value) => (member.trustList ? value : t("未知", "unknown"));
    const highlightCount = (n) => valueIfKnown(n > 0 ? h("b", formatCount(n)) : muted("0"));
    const cells = [
      describeNationalList(member),
      describeDataAge(member),
      member.formatVersion || t("未知", "unknown"),
      valueIfKnown(formatCount(member.authorities.total)),
      valueIfKnown(describeCoverage(member.authorities)),
      highlightCount(member.authorities.overdue),
      highlightCount(member.authorities.ending),
      describeTrustListExpiry(member, now),
    ];
    return h(
      `tr.${needsAttention(member) ? iconByLevel[member.level] : ""}`,
      h("td", memberLink(member)),
      h("td", statusIcon(iconByLevel[member.level]), " ", localizedText(member.state)),
      cells.map((cell, i) => h("td", { "data-h": headings[i + 2] }, cell))
    );
  };

  const rows = [
    ...members.filter(needsAttention),
    ...members.filter((member) => !needsAttention(member)),
  ].map(renderRow);
  return sheet(
    t(`${members.length} 个成员`, `${members.length} members`),
    muted(t("有问题的在上面", "problems listed first")),
    scrollRegion(headings[0], h("table.stack.members", tableHeader(...headings), h("tbody", rows)))
  );
}

export function overviewScreen() {
  const [taskArea, gridArea, nationalListArea, tableArea] = [
    h("div.part"),
    h("div.part"),
    h("div.part"),
    h("div.part"),
  ];
  const statePanel = createPanel(
    t("全国现状", "the national overview"),
    () => fetchJSON("country"),
    (country) => {
      const describeTile = (code) => memberTile(country.members.find((member) => member.province === code));
      redraw(taskArea, taskSheet(country.due, country.now));
      redraw(
        gridArea,
        sheet(
          t("各成员", "Members"),
          muted(t("数据多久前更新，或出了什么问题", "data age or current problem")),
          linkGrid(describeTile, country.members.map((member) => member.province))
        )
      );
      redraw(nationalListArea, nationalListSheet(country.nationalList));
      redraw(tableArea, memberTable(country));
      return headline(iconByLevel[country.level], localizedText(country.headline), localizedText(country.summary));
    },
    [taskArea, gridArea, nationalListArea, tableArea]
  );
  const draftsPanel = createPanel(
    t("等待签名的清单", "the lists awaiting signatures"),
    () => fetchJSON("national-drafts"),
    (response) => response.drafts.map((draft) => draftSheet(draft, response.inForce))
  );
  const warningsPanel = createPanel(
    t("可疑变更", "the warnings"),
    () => fetchJSON("country/changes"),
    (changes) => warningSheet(changes, 3)
  );
  return {
    element: h(
      "div.parts",
      statePanel.element,
      h(
        "div.ops",
        h("div", taskArea, draftsPanel.element, gridArea),
        h("div", warningsPanel.element, nationalListArea)
      ),
      tableArea
    ),
    panels: [statePanel, draftsPanel, warningsPanel],
  };
}
