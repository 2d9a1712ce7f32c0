// Nodes and backup: the members of the cluster, and changes to them.

import { definitionList, headline, redraw, scrollRegion, tableHeader } from "../lib/dashboard.js";
import { button, fill, h, notice, statusIcon } from "../lib/dom.js";
import { formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { breadcrumb, formatBytes, formatEntryCount } from "./components.js";
import { callAPI } from "./data.js";

const headings = [t("节点", "Node"), t("角色", "Role"), t("状态", "Health"), t("同步滞后", "Lag")];

const refusalMessages = {
  "no-quorum": t(
    "操作未执行：执行后正常的投票节点将不超过半数。",
    "Refused: the cluster would be left without a majority of healthy voters."
  ),
  behind: t("操作未执行：该节点尚未完成数据同步，请稍后重试。", "Refused: the node has not caught up. Try again later."),
  "holds-records": t(
    "操作未执行：部分用证记录可能仅保存在该节点上。请启动该节点或稍后重试，也可勾选确认放弃这些记录。",
    "Refused: the node may have usage records that exist nowhere else. Start it or try again later, or tick the box to accept their loss."
  ),
};

function explainError(error) {
  const isOutcomeUnknown = !error.status || error.status >= 500;
  return (
    refusalMessages[error.problem?.code] ??
    (isOutcomeUnknown
      ? t("操作结果未知，请查看节点列表后再决定是否重试。", "The outcome is unknown. Check the list of nodes.")
      : t("操作未执行：", "Refused: ") + error.message)
  );
}

function describeRole(member) {
  if (member.leader) {
    return t("主节点", "leader");
  }

  if (member.voter) {
    return t("从节点", "voter");
  }

  return member.readOnly ? t("只读节点", "read-only") : t("从节点（无投票权）", "non-voter");
}

function describeHealth(data, member) {
  const timeInState = (state) =>
    member.health === state &&
    member.healthSince &&
    t("，持续 ", " ") + formatDuration(data.secondsSince(member.healthSince));
  if (!member.reachable) {
    return [statusIcon("no"), t(" 无响应", " unreachable"), timeInState("unhealthy")];
  }

  if (member.health === "healthy") {
    return [statusIcon("ok"), t(" 正常", " healthy"), timeInState("healthy")];
  }

  return member.health === "unknown" ? t("可连接", "reachable") : t("正在同步", "catching up");
}

function memberRow(data, member, ...extraCells) {
  const lag = Math.max(...data.members.map((other) => other.applied)) - member.applied;
  return h(
    member.reachable ? "tr" : "tr.no",
    h("td", member.id),
    h("td", describeRole(member)),
    h("td", describeHealth(data, member)),
    h("td", { "data-h": headings[3] }, member.reachable ? formatEntryCount(lag) : "–"),
    extraCells
  );
}

/** Creates the overview's table of members. */
export const memberTable = (data) =>
  h("table.stack", tableHeader(...headings), h("tbody", data.members.map((member) => memberRow(data, member))));

function quorumHeadline({ healthyVoters, voterCount, failureTolerance }) {
  const title = t(`${voterCount} 个投票节点中，${healthyVoters} 个正常`, `${healthyVoters} of ${voterCount} voters are healthy`);
  if (failureTolerance > 0) {
    return headline(
      "ok",
      title,
      t(`可容忍 ${failureTolerance} 个节点故障。`, `The cluster can tolerate the loss of ${failureTolerance} more.`)
    );
  }

  if (failureTolerance < 0) {
    return headline(
      "no",
      title,
      t("本省目前无法变更证照状态，请尽快恢复故障节点。", "Statuses cannot be changed. Bring the unreachable nodes back online.")
    );
  }

  return headline(
    "open",
    title + t("，无冗余", ", with none to spare"),
    t("任一正常节点发生故障，本省都将无法变更证照状态。", "If one more node fails, statuses can no longer be changed.")
  );
}

function removalForm(id, remove, closeConfirmation) {
  const acceptLossCheckbox = h("input", { type: "checkbox", id: "lose-records" });
  const confirmButton = h(
    "button.button.destructive",
    { type: "button", disabled: true, onclick: () => remove(acceptLossCheckbox.checked)() },
    t(`移除 ${id}`, `Remove ${id}`)
  );
  const oninput = (event) => (confirmButton.disabled = event.target.value.trim() !== id);
  return h(
    "section.says",
    { onkeydown: (event) => event.key === "Escape" && closeConfirmation() },
    h("p.who", t("移除节点", "Remove a node")),
    h("p.what", t(`确定将节点 ${id} 永久移出本省集群？`, `Permanently remove ${id} from the cluster?`)),
    h(
      "ul",
      h("li", t("移除后该节点编号不可再用，原服务器须使用新编号重新加入。", "The node's ID can never be used again.")),
      h(
        "li",
        t(
          "如服务器只是重启或网络暂时中断，请等待其恢复，不要移除。",
          "If the node is only restarting or disconnected, wait for it to return instead."
        )
      )
    ),
    h(
      "p",
      t(
        "如服务器失窃，移除后还须立即请国家协调方更新国家清单，否则该服务器仍可连接外省节点。",
        "If the machine was stolen, also ask the coordinator for a new national list. Otherwise it can still connect to other provinces."
      )
    ),
    h(
      "p",
      h(
        "label",
        { for: "lose-records" },
        acceptLossCheckbox,
        " ",
        t("确认放弃仅保存在该节点上的用证记录", "Accept the loss of usage records that are stored only on this node")
      )
    ),
    h(
      "div.field",
      h("label", { for: "member" }, t("请输入节点编号以确认", "Enter the node's ID to confirm")),
      h("input.short", { type: "text", id: "member", autocomplete: "off", oninput })
    ),
    h("div.buttons", confirmButton, button(t("取消", "Cancel"), closeConfirmation))
  );
}

function backupFacts({ backup, reports }) {
  const sendingBytes = Math.max(...reports.map((r) => r.backup.sendingBytes ?? 0));
  return definitionList(
    [t("正在备份", "In progress"), sendingBytes && formatBytes(sendingBytes)],
    [
      t("上次备份", "Last backup"),
      backup
        ? formatDayAndTime(backup.last) + t("，", ", ") + formatBytes(backup.bytes)
        : t("在线节点均无备份记录", "none recorded by the reachable nodes"),
    ],
    [
      t("备份内容", "Includes"),
      t(
        "清单、状态日志、集群成员；未使用 PostgreSQL 时，另含查询记录",
        "lists, status logs and members, plus query records if PostgreSQL is not used"
      ),
    ],
    [t("不含内容", "Excludes"), t("密钥、配置文件、核验记录", "keys, configuration and verification records")]
  );
}

export function membersScreen(refresh) {
  const [headlineArea, messageArea, confirmationArea] = [h("div.part"), h("div.part"), h("div.part")];
  const [tableBody, backupArea] = [h("tbody"), h("div")];
  let isBusy;

  // Wraps an action, so that only one runs at a time and its failure is shown.
  const exclusiveAction = (action) => async () => {
    if (isBusy) {
      return;
    }

    isBusy = true;
    fill(messageArea);
    await action().catch((error) =>
      fill(messageArea, notice("no", explainError(error))).firstChild.scrollIntoView({ block: "nearest" })
    );
    isBusy = false;
    refresh();
  };

  const closeConfirmation = () => fill(confirmationArea);
  const membershipAction = (name, id, options) =>
    exclusiveAction(() => callAPI(`cluster/${name}`, { json: { id, ...options } }).then(closeConfirmation));
  const downloadBackup = exclusiveAction(async () => {
    const { path } = await callAPI("snapshot-links", { method: "POST" });
    h("a", { href: path, download: `hutong-${new Date().toISOString().slice(0, 10)}.backup` }).click();
    setTimeout(refresh, 1000);
  });

  function memberActions(data, member) {
    const actionButton = (text, onclick) =>
      h("button.button", { type: "button", onclick, "data-key": `${text} ${member.id}` }, text);
    if (member.leader) {
      return data.voterCount > 1 && actionButton(t("切换主节点", "Step down"), membershipAction("transfer-leader", ""));
    }

    return [
      member.voter &&
        member.reachable &&
        actionButton(t("设为主节点", "Make leader"), membershipAction("transfer-leader", member.id)),
      !member.voter &&
        !member.readOnly &&
        actionButton(t("授予投票权", "Make voter"), membershipAction("promote", member.id)),
      actionButton(t("移除", "Remove"), () =>
        fill(
          confirmationArea,
          removalForm(
            member.id,
            (loseRecords) => membershipAction("remove", member.id, { loseRecords }),
            closeConfirmation
          )
        )
          .querySelector("#member")
          .focus()
      ),
    ];
  }

  function update(data) {
    fill(headlineArea, quorumHeadline(data));
    fill(backupArea, backupFacts(data));
    redraw(
      tableBody,
      data.members.map((member) =>
        memberRow(
          data,
          member,
          h("td.mono", member.address),
          h("td", { "data-h": t("版本", "Version") }, data.reports.find((r) => r.id === member.id)?.version || "–"),
          h("td", h("div.buttons", memberActions(data, member)))
        )
      )
    );
  }

  const element = h(
    "div.page.parts",
    breadcrumb(),
    headlineArea,
    h(
      "section.sheet",
      scrollRegion(
        headings[0],
        h(
          "table.stack",
          tableHeader(...headings, t("地址", "Address"), t("版本", "Version"), t("操作", "Actions")),
          tableBody
        )
      )
    ),
    messageArea,
    confirmationArea,
    h(
      "div.two.even",
      h(
        "section.sheet.pad",
        h("h2", t("添加节点", "Add a node")),
        h(
          "p",
          t(
            "在密钥目录中运行以下命令生成安装包，然后在新服务器上安装：",
            "Run this command in the key directory, then install the resulting bundle on the new machine:"
          )
        ),
        h("p.code", "hutong province node add HOST")
      ),
      h(
        "section.sheet.pad",
        h("h2", t("备份", "Backup")),
        backupArea,
        h("div.buttons", button(t("下载备份", "Download a backup"), downloadBackup))
      )
    )
  );
  return { element, update };
}
