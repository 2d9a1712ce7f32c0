// The national overview: a headline, key figures, the tasks, the lists awaiting signatures, the
// members and the warnings.

import { nodeAddress } from "../lib/api.js";
import {
  createPanel,
  definitionList,
  figures,
  formatCount,
  headline,
  linkGrid,
  muted,
  redraw,
  scrollRegion,
  sheet,
  tableHeader,
} from "../lib/dashboard.js";
import { h, statusIcon } from "../lib/dom.js";
import { detailsLink, taskSheet } from "../lib/tasks.js";
import { formatDate, formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { warningSheet } from "./changes.js";
import { fetchJSON, formatListNumber, iconByLevel, localizedText, memberLink } from "./components.js";
import {
  describeCoverage,
  describeDataAge,
  describeNationalList,
  describeReception,
  describeTrustListExpiry,
} from "./member.js";

// The member's own screen names all the provinces that it lacks.
const maxMissingInTable = 3;

const needsAttention = (member) => iconByLevel[member.level] !== "ok";
const hasProblem = (member) => member.standing === "suspended" || !["ok", "notice"].includes(member.level);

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
        `第 ${draft.number} 号清单已有 ${draft.signed.length} 个签名，尚需 ${draft.missing} 个`,
        `Signatures on list ${draft.number}: ${draft.signed.length} collected, ${draft.missing} more needed`
      )
    ),
    draft.number > currentListNumber + 1 &&
      h("p", t(`须待第 ${draft.number - 1} 号清单生效后方可生效。`, `List ${draft.number - 1} must take effect first.`)),
    draft.warnings.map((text) => h("p.caution", statusIcon("open"), localizedText(text))),
    h("ul", draft.changes.map((text) => h("li", localizedText(text)))),
    definitionList(
      [t("起草时间", "Drafted"), formatDayAndTime(draft.issued)],
      [t("已签名的密钥", "Signed by"), renderKeyIDs(draft.signed)],
      [t("未签名的密钥", "Not signed by"), renderKeyIDs(draft.unsigned)],
      [t("摘要", "Digest"), h("span.mono", draft.digest)]
    ),
    h(
      "p",
      t(
        "草稿仅保存在本节点。请各签名人在本人的计算机上运行以下命令，变更内容以命令显示的为准：",
        "The draft is stored only on this node. Each signer should run the following command on their own machine, and trust only the changes that the command shows:"
      )
    ),
    h("p.code", `hutong national sign --node ${nodeAddress}`)
  );
}

function describeRoot({ name, until }, now) {
  const hasExpired = Date.parse(until) < Date.parse(now);
  const note = t("（已过期，仍适用于到期前签发的证照）", " (expired; it still applies to licences issued before then)");
  return [name, t("，", ", "), formatDate(until), hasExpired && note];
}

const taskLink = ({ members }) => members?.length === 1 && detailsLink(`#member=${members[0]}`);

function nationalListSheet({ nationalList: list, now }) {
  if (!list) {
    return null;
  }

  return sheet(
    t("国家清单", "National list"),
    muted(t("本节点当前使用的版本", "in force on this node")),
    h(
      "div.inside.wide-pairs",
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
        [t("发布时间", "Issued"), formatDayAndTime(list.issued)],
        [t("有效期至", "Expires"), formatDayAndTime(list.nextUpdate)],
        [t("格式版本", "Format version"), list.formatVersion],
        [t("最早到期的根证书", "First root to expire"), list.roots.length > 0 && describeRoot(list.roots[0], now)],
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
  const note = member.issued ? formatDuration(member.ageSeconds) : t("尚无数据", "no data");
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
    t("所用国家清单", "National list in use"),
    t("数据更新时间", "Data updated"),
    t("数据接收", "Receives"),
    t("格式版本", "Format version"),
    t("签发机关", "Authorities"),
    t("吊销报送承诺", "Revocation commitment"),
    t("心跳超时", "Overdue"),
    t("证书即将到期", "Expiring certificates"),
    t("信任清单有效期至", "Trust list expires"),
  ];
  const renderRow = (member) => {
    const valueIfKnown = (value) => (member.trustList ? value : t("未知", "unknown"));
    const highlightCount = (n) => valueIfKnown(n > 0 ? h("b", formatCount(n)) : muted("0"));
    const cells = [
      describeNationalList(member),
      describeDataAge(member),
      describeReception(member, maxMissingInTable),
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
    t("成员明细", "Member details"),
    members.length > 1 && muted(t("异常成员排在前面", "problems listed first")),
    scrollRegion(headings[0], h("table.stack.members", tableHeader(...headings), h("tbody", rows)))
  );
}

function figureSheet({ members }) {
  const sumOf = (field) => members.reduce((sum, member) => sum + member.authorities[field], 0);
  const problemFigure = (label, value) => ({ label, value, isAlarming: value > 0 });
  const element = figures(
    { label: t("成员", "Members"), value: members.length },
    problemFigure(t("异常成员", "Members with problems"), members.filter(hasProblem).length),
    { label: t("签发机关", "Authorities"), value: sumOf("total") },
    problemFigure(t("心跳超时的机关", "Heartbeat overdue"), sumOf("overdue")),
    { label: t("证书即将到期的机关", "Certificate expiring"), value: sumOf("ending") },
    { label: t("未承诺报送吊销的机关", "No revocation commitment"), value: sumOf("none") }
  );
  element.classList.add("sheet");
  return element;
}

const gridSheet = ({ members }) =>
  sheet(
    t("各成员状态", "Members"),
    muted(t("距上次更新的时间；异常成员显示异常类型", "data age or current problem")),
    linkGrid((code) => memberTile(members.find((m) => m.province === code)), members.map((m) => m.province))
  );

export function overviewScreen() {
  const areas = Array.from({ length: 4 }, () => h("div.part"));
  const [taskArea, memberArea, nationalListArea, tableArea] = areas;
  const statePanel = createPanel(
    t("全国概况", "the national overview"),
    () => fetchJSON("country"),
    (country) => {
      const hasMembers = country.members.length > 0;
      redraw(taskArea, hasMembers && figureSheet(country), taskSheet(country.due, taskLink));
      redraw(memberArea, country.members.length > 1 && gridSheet(country));
      redraw(nationalListArea, nationalListSheet(country));
      redraw(tableArea, hasMembers && memberTable(country));
      return headline(iconByLevel[country.level], localizedText(country.headline), [
        localizedText(country.summary),
        country.scope && h("small.scope", localizedText(country.scope)),
      ]);
    },
    areas
  );
  const draftsPanel = createPanel(
    t("待签名的清单", "the lists awaiting signatures"),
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
      taskArea,
      draftsPanel.element,
      memberArea,
      warningsPanel.element,
      nationalListArea,
      tableArea
    ),
    panels: [statePanel, draftsPanel, warningsPanel],
  };
}
