// Nodes and backup: the members of the cluster, and changes to them.

import { columns, headline, pairs, redraw, scrolling } from "../lib/dashboard.js";
import { button, fill, h, notice, sign } from "../lib/dom.js";
import { duration, t, when } from "../lib/text.js";
import { ask } from "./data.js";
import { crumb, entries, size } from "./parts.js";

const names = [t("节点", "Node"), t("角色", "Role"), t("健康", "Health"), t("落后", "Lag")];

const refusals = {
  "no-quorum": t(
    "没有执行：这样做之后，正常的投票节点将不过半数。",
    "Refused: the cluster would be left without a majority of healthy voters."
  ),
  behind: t("没有执行：这个节点还没有赶上，请稍后再试。", "Refused: the node has not caught up. Try again later."),
  "holds-records": t(
    "没有执行：这个节点可能还有别处没有的用证记录。请先把它们迁入 PostgreSQL，或勾选接受丢失。",
    "Refused: the node may have usage records that exist nowhere else. Move them to PostgreSQL first, or tick the box to accept their loss."
  ),
};

function explain(error) {
  const unknown = !error.status || error.status >= 500;
  return (
    refusals[error.problem?.code] ??
    (unknown
      ? t("还不知道是否已执行，请先看节点列表。", "The outcome is unknown. Check the list of nodes.")
      : t("没有执行：", "Refused: ") + error.message)
  );
}

function role(m) {
  if (m.leader) {
    return t("领导节点", "leader");
  }

  if (m.voter) {
    return t("有投票权", "voter");
  }

  return m.readOnly ? t("只读", "read-only") : t("没有投票权", "non-voter");
}

function health(data, m) {
  const since = (state) => m.health === state && m.healthSince && ` ${duration(data.age(m.healthSince))}`;
  if (!m.reachable) {
    return [sign("no"), t(" 没有响应", " unreachable"), since("unhealthy")];
  }

  if (m.health === "healthy") {
    return [sign("ok"), t(" 正常", " healthy"), since("healthy")];
  }

  return m.health === "unknown" ? t("有响应", "reachable") : t("正在赶上", "catching up");
}

function row(data, m, ...more) {
  const behind = Math.max(...data.members.map((other) => other.applied)) - m.applied;
  return h(
    m.reachable ? "tr" : "tr.no",
    h("td", m.id),
    h("td", role(m)),
    h("td", health(data, m)),
    h("td", { "data-h": names[3] }, m.reachable ? entries(behind) : "–"),
    more
  );
}

/** Creates the overview's table of members. */
export const memberTable = (data) => h("table", columns(...names), h("tbody", data.members.map((m) => row(data, m))));

function sentence({ healthy, voters, spare }) {
  const title = t(`${voters} 个投票节点中 ${healthy} 个正常`, `${healthy} of ${voters} voters are healthy`);
  if (spare > 0) {
    return headline("ok", title, t(`再坏 ${spare} 个也不影响服务。`, `The cluster can tolerate the loss of ${spare} more.`));
  }

  if (spare < 0) {
    return headline(
      "no",
      title,
      t("全省现在不能更新证照状态。请先恢复停机的节点。", "Statuses cannot be changed. Bring the unreachable nodes back online.")
    );
  }

  return headline(
    "open",
    title + t("，不能再坏", ", with none to spare"),
    t("再有一个停机，全省就不能更新证照状态。", "If one more node fails, statuses can no longer be changed.")
  );
}

function removal(id, remove, close) {
  const lose = h("input", { type: "checkbox", id: "lose-records" });
  const confirm = h(
    "button.button.final",
    { type: "button", disabled: true, onclick: () => remove(lose.checked)() },
    t(`移除 ${id}`, `Remove ${id}`)
  );
  const oninput = (event) => (confirm.disabled = event.target.value.trim() !== id);
  return h(
    "section.says",
    { onkeydown: (event) => event.key === "Escape" && close() },
    h("p.who", t("移除节点", "Remove a node")),
    h("p.what", t(`把 ${id} 永久移出本省集群？`, `Permanently remove ${id} from the cluster?`)),
    h(
      "ul",
      h("li", t("移除后这个编号不能再用，机器要以新编号加入。", "The node's ID can never be used again.")),
      h(
        "li",
        t("如果机器只是重启或断网，请等它回来，不要移除。", "If the node is only restarting or disconnected, wait for it to return instead.")
      )
    ),
    h(
      "p",
      t(
        "机器被盗？移除之后还要请国家协调方立即更新清单，否则它仍能连上外省。",
        "If the machine was stolen, also ask the coordinator for a new national list. Otherwise it can still connect to other provinces."
      )
    ),
    h(
      "p",
      h(
        "label",
        { for: "lose-records" },
        lose,
        " ",
        t("即使只在该节点上的用证记录会丢失", "Accept the loss of usage records that are stored only on this node")
      )
    ),
    h(
      "div.field",
      h("label", { for: "member" }, t("输入节点编号确认", "Enter the node's ID to confirm")),
      h("input.short", { type: "text", id: "member", autocomplete: "off", oninput })
    ),
    h("div.buttons", confirm, button(t("不移除", "Cancel"), close))
  );
}

function backupFacts({ backup, reports }) {
  const sending = Math.max(...reports.map((r) => r.backup.sendingBytes ?? 0));
  return pairs(
    [t("正在备份", "In progress"), sending && size(sending)],
    [
      t("上次备份", "Last backup"),
      backup
        ? when(backup.last) + t("，", ", ") + size(backup.bytes)
        : t("应答的节点没有记录", "none recorded by the reachable nodes"),
    ],
    [
      t("包含", "Includes"),
      t(
        "清单、状态日志、成员；未用 PostgreSQL 时还有查询的记录",
        "lists, status logs and members, plus query records if PostgreSQL is not used"
      ),
    ],
    [t("不包含", "Excludes"), t("密钥、配置、核验的记录", "keys, configuration and verification records")]
  );
}

export function membersScreen(refresh) {
  const [top, message, question] = [h("div.part"), h("div.part"), h("div.part")];
  const [rows, facts] = [h("tbody"), h("div")];
  let busy;

  // Wraps an action, so that only one runs at a time and its failure is shown.
  const act = (action) => async () => {
    if (busy) {
      return;
    }

    busy = true;
    fill(message);
    await action().catch((error) =>
      fill(message, notice("no", explain(error))).firstChild.scrollIntoView({ block: "nearest" })
    );
    busy = false;
    refresh();
  };

  const close = () => fill(question);
  const change = (name, id, more) => act(() => ask(`cluster/${name}`, { json: { id, ...more } }).then(close));
  const download = act(async () => {
    const { path } = await ask("snapshot-links", { method: "POST" });
    h("a", { href: path, download: `hutong-${new Date().toISOString().slice(0, 10)}.backup` }).click();
    setTimeout(refresh, 1000);
  });

  function actions(data, m) {
    const action = (text, onclick) =>
      h("button.button", { type: "button", onclick, "data-key": `${text} ${m.id}` }, text);
    if (m.leader) {
      return data.voters > 1 && action(t("交出领导", "Step down"), change("transfer-leader", ""));
    }

    return [
      m.voter && m.reachable && action(t("设为领导", "Make leader"), change("transfer-leader", m.id)),
      !m.voter && !m.readOnly && action(t("给投票权", "Make voter"), change("promote", m.id)),
      action(t("移除", "Remove"), () =>
        fill(question, removal(m.id, (loseRecords) => change("remove", m.id, { loseRecords }), close))
          .querySelector("#member")
          .focus()
      ),
    ];
  }

  function update(data) {
    fill(top, sentence(data));
    fill(facts, backupFacts(data));
    redraw(
      rows,
      data.members.map((m) =>
        row(
          data,
          m,
          h("td.mono", m.address),
          h("td", { "data-h": t("版本", "Version") }, data.reports.find((r) => r.id === m.id)?.version || "–"),
          h("td", h("div.buttons", actions(data, m)))
        )
      )
    );
  }

  const element = h(
    "div.page",
    crumb(),
    top,
    h(
      "section.sheet",
      scrolling(
        names[0],
        h("table.stack", columns(...names, t("地址", "Address"), t("版本", "Version"), t("操作", "Actions")), rows)
      )
    ),
    message,
    h(
      "div.two",
      question,
      h(
        "div",
        h(
          "section.sheet.pad",
          h("h2", t("加入节点", "Add a node")),
          h(
            "p",
            t(
              "在密钥目录中运行以下命令，再到新机器上安装生成的安装包：",
              "Run this command in the key directory, then install the resulting bundle on the new machine:"
            )
          ),
          h("p.code", "hutong province node add HOST")
        ),
        h(
          "section.sheet.pad",
          h("h2", t("备份", "Backup")),
          facts,
          h("div.buttons", button(t("下载备份", "Download a backup"), download))
        )
      )
    )
  );
  return { element, update };
}
