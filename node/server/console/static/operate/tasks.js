// Decides what the operator has to do. A task is { title, text, href, until, urgent }; without
// until it is due today.

import { describeLoss } from "../lib/loss.js";
import { provinceName } from "../lib/shell.js";
import { t } from "../lib/text.js";
import { formatBytes } from "./components.js";
import { crlTasks } from "./crls.js";
import { mirrorTasks } from "./mirrors.js";
import { describeStanding, describeSuspension } from "./standing.js";

const secondsPerDay = 86400;

const checkFailureTitles = {
  leader: t("集群当前无主节点", "The cluster has no leader"),
  "caught-up": t("本节点尚未完成数据同步", "This node has not caught up"),
  recovery: t("集群正在恢复数据", "The cluster is recovering"),
  clock: t("本节点时钟异常", "This node's clock is unreliable"),
  agreement: t("各节点数据不一致", "The nodes' data is inconsistent"),
  "national-list": t("无可用的国家清单", "There is no usable national list"),
  federation: t("无法接收外省数据", "No data is arriving from other provinces"),
  disk: t("磁盘无法写入", "The disk is not writable"),
  membership: t("本节点已被排除在集群之外", "The cluster has excluded this node"),
};

/** Names a failed check of /readyz. */
export const describeFailedCheck = (check) => checkFailureTitles[check.name] ?? check.name;

const clusterExpiryText = t("到期后，节点之间将无法连接。", "After it expires, the nodes cannot connect to each other.");

// For each kind of deadline: the days of notice, the task and the consequence of missing it.
const renewals = {
  "national-list": [
    2,
    t("请国家协调方签署新的国家清单", "Ask the coordinator for a new national list"),
    t("到期后，所有证照的核验结果都将为“无法判定”。", "After it expires, all checks are indeterminate."),
  ],
  "trust-list": [
    2,
    t("签署新的信任清单", "Sign a new trust list"),
    t(
      "到期后，本省证照在全国的核验结果都将为“无法判定”。签署时需使用离线密钥。",
      "After it expires, your credentials are indeterminate everywhere. Signing requires the offline key."
    ),
  ],
  anchor: [
    30,
    t("更换签发机关的证书", "Renew an authority's certificate"),
    t("到期后，该机关将无法签发新证照。", "After it expires, the authority cannot issue credentials."),
  ],
  "cluster-certificate": [30, t("更换节点证书", "Renew the node's certificate"), clusterExpiryText],
  "cluster-ca": [30, t("更换集群根证书", "Renew the cluster's CA"), clusterExpiryText],
  "tlcp-certificate": [
    30,
    t("更换 TLCP 证书", "Renew the TLCP certificates"),
    t("到期后，对端将拒绝连接。", "After the certificates expire, peers will refuse connections."),
  ],
  "login-certificate": [
    30,
    t("更换登录证书", "Renew a sign-in certificate"),
    t("到期后，持有人将无法登录，使用该证书的备份任务也将失败。", "After it expires, sign-ins and backups that use it fail."),
  ],
  "api-certificate": [
    30,
    t("更换 HTTPS 证书", "Renew the HTTPS certificate"),
    t("到期后，浏览器将无法打开控制台。", "After it expires, browsers will refuse to open this page."),
  ],
};

/** Returns the renewals that are due, each once although every node reports it. */
export function renewalTasks(data) {
  const tasksByTitle = new Map();
  for (const report of data.reports) {
    for (const { what: deadlineKind, province, until, detail } of report.deadlines ?? []) {
      const [noticeDays, taskTitle, text] = renewals[deadlineKind] ?? [];
      if (!taskTitle || -data.secondsSince(until) > noticeDays * secondsPerDay) {
        continue;
      }

      const belongsToNode = deadlineKind.endsWith("-certificate") && deadlineKind !== "login-certificate";
      const owner = belongsToNode ? report.id : province && provinceName(province);
      const title = owner ? taskTitle + t(`（${owner}）`, ` (${owner})`) : taskTitle;
      if (!tasksByTitle.has(title)) {
        tasksByTitle.set(title, { title, text, until, detail, href: `#province=${province ?? data.node.province}` });
      }
    }
  }

  return [...tasksByTitle.values()].sort((a, b) => a.until.localeCompare(b.until));
}

function* memberTasks(data) {
  for (const member of data.members) {
    if (
      member.health === "healthy" ||
      (member.healthSince ? data.secondsSince(member.healthSince) < 60 : member.reachable)
    ) {
      continue;
    }

    yield {
      title: member.reachable
        ? t(`节点 ${member.id} 数据同步滞后`, `Node ${member.id} is lagging behind`)
        : t(`节点 ${member.id} 无响应`, `Node ${member.id} is not responding`),
      text:
        data.failureTolerance === 0
          ? t("集群已无冗余。如再有节点故障，本省将无法变更证照状态。", "If one more node fails, statuses can no longer be changed.")
          : t("请检查该服务器及其网络连接。", "Check the machine and its network."),
      href: "#members",
      since: member.healthSince,
    };
  }
}

/** Returns the overdue sources of an overdue authority in parentheses, or "" if it has no source. */
export function overdueSources({ sources }) {
  return sources ? t(`（数据源 ${sources.join("、")}）`, ` (source ${sources.join(", ")})`) : "";
}

/** Returns the task for a province whose issuer heartbeats are overdue. It names the first ten. */
export function overdueTask({ province, overdue, overdueCount }) {
  const withSources = (a) => a.name + overdueSources(a);
  const names = overdue.slice(0, 10).map(withSources).join(t("、", ", ")) + (overdue.length > 10 ? " …" : "");
  return {
    title: t(`${overdueCount} 个签发机关心跳超时`, `Authorities with an overdue heartbeat: ${overdueCount}`),
    text: t(`相关证照的核验结果为“无法判定”。请联系：${names}`, `Their credentials are indeterminate. Contact ${names}`),
    href: `#province=${province}`,
  };
}

function* provinceTasks(data) {
  if (data.contested) {
    yield {
      title: t("发现两份编号相同、内容不同的国家清单", "Two national lists have the same number"),
      text: t("请立即联系国家协调方。", "Contact the national coordinator immediately."),
    };
  }

  // A local suspension explains why the data of all other provinces is stale, so they are not
  // listed.
  if (data.localSuspension) {
    yield {
      title: t("联系国家协调方", "Contact the national coordinator"),
      text: describeSuspension(data.localSuspension).title,
      urgent: true,
    };
    return;
  }

  for (const province of data.provinces.filter((q) => q.status === "admitted")) {
    const standing = describeStanding(province);
    if (
      standing.needsCoordinator ||
      (standing.isDataLate &&
        (province.standing !== "stale" || province.ageSeconds >= 900 || province.oldest !== "head"))
    ) {
      yield standing;
    }

    if (province.overdue) {
      yield overdueTask(province);
    }

    const refusedCount = province.local && province.refusedCount;
    if (refusedCount) {
      yield {
        title: t(`${refusedCount} 个信任锚未通过校验`, `Refused anchors: ${refusedCount}`),
        text: t("请更正后重新签署信任清单。", "Correct the trust list and sign it again."),
        href: standing.href,
      };
    }
  }
}

function* storageTasks(data) {
  for (const report of data.reports) {
    const freeBytes = report.samples.slice(-1)[0].diskFreeBytes;
    if (freeBytes >= report.diskBytes / 5) {
      continue;
    }

    yield {
      title: t(`节点 ${report.id} 磁盘空间不足`, `Node ${report.id} is running out of disk space`),
      text: t(`可用空间仅剩 ${formatBytes(freeBytes)}。`, `Only ${formatBytes(freeBytes)} is free.`),
      href: "#members",
    };
  }

  if (!data.backup || data.secondsSince(data.backup.last) > 2 * secondsPerDay) {
    yield {
      title: t("备份集群数据", "Take a backup"),
      text: t("在线节点近两天均无备份记录。", "None of the reachable nodes has recorded a backup in the last two days."),
      href: "#members",
    };
  }
}

/** Returns all tasks, the most urgent first. */
export const collectTasks = (data) => [
  ...data.failedChecks.map((check) => ({ title: describeFailedCheck(check), text: check.detail, urgent: true })),
  ...(data.node.loss
    ? [
        {
          title: describeLoss(data.node.loss),
          text: t(
            "请先运行 hutong province publish，再运行 hutong status loss 查看恢复报告；待各签发机关补报完毕后，确认该报告。",
            "Run hutong province publish. Then review the report from hutong status loss, and acknowledge it once the authorities have resent their changes."
          ),
          urgent: true,
        },
      ]
    : []),
  ...memberTasks(data),
  ...provinceTasks(data),
  ...crlTasks(data),
  ...mirrorTasks(data),
  ...(data.node.warnings ?? []).map((text) => ({ title: t("本节点告警", "This node has a warning"), text })),
  ...storageTasks(data),
  ...renewalTasks(data),
];
