// The Credential screen: the document, its current verdict, its history and where it was used.

import { primaryButton, sheet, table } from "../lib/components.js";
import { $, button, download, fill, h, notice, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDate, formatDayAndTime, t } from "../lib/text.js";
import { describeDispute } from "../lib/verdict.js";
import { Viewer } from "../lib/viewer.js";
import { decidingEvent } from "./approval.js";
import {
  affirmVerb,
  describeMark,
  expiryText,
  explainError,
  hasMarkerTime,
  statuses,
  statusInfo,
  verbOf,
  withdrawCopyLabels,
} from "./labels.js";
import { counterView, loadPage, lookUp } from "./lookup.js";
import { callAPI, profile } from "./requests.js";
import { breadcrumb, currentScreen, navigate, replaceScreen, screenHeader, workspace } from "./screen.js";
import { searchForm } from "./search.js";
import { isMissingFromTable, Worklist } from "./worklist.js";

/** Shows the credential that query names. */
export async function credentialScreen({ page, show, signal }, query) {
  const resultArea = h("div", { "aria-live": "polite" }, h("p.muted", t("正在读取…", "Loading…")));
  show(breadcrumb(), searchForm(signal), resultArea);
  $("#q", page).focus();
  try {
    const credential = await lookUp(query);
    const [openProposal] = credential.subjects ? await callAPI(`status-proposals?subjects=${credential.subjects}`) : [];
    if (signal.aborted) {
      return;
    }

    if (!credential.subject || credential.foreign) {
      return fill(resultArea, renderRefusal(credential));
    }

    workspace.list?.markOpened(credential);
    currentScreen.viewer = credential.verdict && createViewer(credential);
    fill(resultArea, renderCredential(credential, openProposal));
    if (query.file) {
      currentScreen.viewer.toggle();
    }
  } catch (error) {
    const retryButton = button(t("再试一次", "Try again"), () => replaceScreen("credential", query));
    fill(resultArea, notice("open", explainError(error)), retryButton);
  }
}

function createViewer({ verdict, query }) {
  return new Viewer(verdict, (number) => loadPage(query, number), () => replaceScreen("credential", query));
}

const reasonText = (reason) => t(reason.zh, reason.en) ?? reason.code;

const unlistedAdvice = t(
  "文件的签名完好，但签章证书尚未登记，可能是刚刚换发。如确属本机关，请下载证书并交给省级运维人员。下载的文件不含证照内容。",
  "The file's signature is intact, but its certificate is not enrolled yet. The seal may have been renewed. If it is your authority's, download the certificates and send them to your province's operator. The download does not include the licence."
);

const certificatesButton = (pem) =>
  button(t("下载证书", "Download certificates"), () => download("unlisted-signers.pem", "application/x-pem-file", pem));

function renderRefusal({ foreign, verdict, query, unlistedCertificates }) {
  if (query.ranges) {
    return screenHeader(
      "unread",
      t("没有找到这些摘要的记录", "No record matches these digests"),
      t(
        "摘要有误，或本机关从未确认过这份文件。请从台账中重新复制整个单元格。",
        "Either a digest is incorrect, or this authority never affirmed the file. Copy the whole cell from your ledger again."
      )
    );
  }

  const path = query.path && query.path + t("：", ": ");
  if (unlistedCertificates) {
    const title = t("签章证书尚未登记", "The signer's certificate is not enrolled");
    return screenHeader("open", title, [path, unlistedAdvice], certificatesButton(unlistedCertificates));
  }

  if (!foreign) {
    const reasons = verdict?.reasons.map(reasonText).join(t("。", " "));
    const fileWasRead = query.file && verdict.result !== "not-read";
    if (fileWasRead) {
      return screenHeader("open", t("无法凭这份文件办理", "This file cannot be used to change a status"), [path, reasons]);
    }

    return screenHeader("unread", t("无法识别该证照", "The credential was not recognised"), [path, reasons]);
  }

  const issuer = verdict?.issuer?.name;
  const detail = issuer
    ? t(`只有${issuer}可以变更其状态。`, `Only ${issuer} can change its status.`)
    : t(
        "该证照的状态仅由其他机关声明过。如确属本机关，请提供文件或扫码。",
        "Only other authorities have published a status for this credential. If your authority issued it, provide its file or scan its code."
      );
  return screenHeader("open", t("非本机关签发", "Not issued by this authority"), [path, detail]);
}

function renderCredential(credential, openProposal) {
  const { query, verdict, subject, events, lowerVersion } = credential;
  const { presentation, copy, issued } = verdict?.credential ?? {};
  const hasOwnDates = presentation || copy;
  return [
    credential.unlistedCertificates &&
      notice("open", unlistedAdvice, " ", certificatesButton(credential.unlistedCertificates)),
    query.ranges &&
      credential.unknownRanges &&
      notice(
        "open",
        t(
          "较早的摘要没有记录：该版本的文件从未单独确认过，或摘要有误。如摘要有误，该版本不受本次办理影响。",
          "There is no record of one of the earlier digests. Either that revision was never affirmed separately, or the digest is incorrect. If the digest is incorrect, your change will not affect that revision."
        )
      ),
    credential.unattributed &&
      notice(
        "open",
        t(
          "这份文件的签章证书由多个机关共用，且尚无机关确认，系统无法判断是否由本机关签发。",
          "Several authorities share this file's certificate, and none has affirmed the file. The system cannot tell whether you are the issuer."
        )
      ),
    credential.disputedSince &&
      notice(
        "open",
        describeDispute(credential),
        " ",
        h("a", { href: "services.html#objections" }, t("处理异议", "View objections"))
      ),
    lowerVersion &&
      notice(
        "open",
        t(
          `第 ${lowerVersion} 版已被暂扣、吊销或撤销。声明本版本的状态之前，核验显示“无法判定”。`,
          `Version ${lowerVersion} is suspended, revoked or rescinded. Checks are indeterminate until you publish a status for this version.`
        )
      ),
    openProposal &&
      notice(
        "open",
        t(
          `${openProposal.proposer} 已提请${verbOf(decidingEvent(openProposal.events, credential))}，等待复核。`,
          `A proposal by ${openProposal.proposer} is awaiting approval. `
        ),
        button(t("查看复核事项", "Open the proposal"), () => navigate("approval", openProposal.id, [credential]))
      ),
    counterView(credential, actionButtons(credential), currentScreen.viewer?.button),
    h(
      "div.two",
      historySheet(credential, events, !hasOwnDates && issued),
      usageSheet(query.identifier ? query : { subject })
    ),
  ];
}

function actionButtons(credential) {
  const status = statusInfo(credential.status);
  const openChangeScreen = (newStatus) => () => navigate("change", credential, newStatus);
  if (status.final) {
    return button(t("更正", "Correct"), openChangeScreen("valid"));
  }

  const mayAffirm = credential.query.file && !credential.refusal;
  const needsAffirmation = !(credential.ranges ? credential.currentEvent : credential.terms) || isMissingFromTable(credential);
  const affirmLabel = needsAffirmation ? affirmVerb : t("修改有效期", "Change the expiry date");
  const affirmButton = needsAffirmation ? primaryButton : button;
  return [
    mayAffirm && affirmButton(affirmLabel, () => navigate("list", new Worklist([credential.query]))),
    status === statuses.valid
      ? button(statuses.suspended.verb, openChangeScreen("suspended"))
      : primaryButton(
        status === statuses.suspended ? t("解除暂扣", "Reinstate") : statuses.valid.verb,
        openChangeScreen("valid")
      ),
    button(t("吊销、注销或撤销", "Revoke, cancel or rescind"), openChangeScreen("revoked")),
    button(credential.ranges ? withdrawCopyLabels.verb : statuses.superseded.verb, openChangeScreen("superseded")),
  ];
}

// A statement about a file consists of one event for each of the file's signed ranges.
const repeatsPreviousEvent = (entry, previous) =>
  entry.event.kind === "file" &&
  previous?.event.kind === "file" &&
  previous.event.status === entry.event.status &&
  previous.position.position === entry.position.position;

function historySheet(credential, events, issued) {
  const renderEntry = ({ event, position, recorded, void: isVoid }) => {
    const isCorrected = events.some(({ event: { corrects } }) =>
      corrects?.position === position.position && corrects.index === position.index
    );
    const startsAt = hasMarkerTime(event) ? recorded : event.effective;
    const details = [
      formatDayAndTime(startsAt),
      event.expires && expiryText(event.expires),
      event.licence && t("与其证照标识共用状态", "shares its status with the licence identifier"),
      event.reason,
      describeMark(event),
      formatDayAndTime(recorded) !== formatDayAndTime(startsAt) &&
        t("记录于 ", "recorded ") + formatDayAndTime(recorded),
    ];
    const onclick = (click) => {
      click.preventDefault();
      navigate("progress", position.position, { credential, event, index: position.index });
    };

    return h(
      "li",
      statusIcon(statusInfo(event.status).icon),
      h(
        "b",
        verbOf(event),
        isCorrected && t("（已被更正）", " (corrected)"),
        isVoid && t("（不再被采信）", " (no longer trusted)")
      ),
      h(
        "span",
        details.filter(Boolean).join(t("，", ", ")),
        " ",
        h("a", { href: `#progress=${position.position}`, onclick }, t("进度", "Progress"))
      )
    );
  };

  return sheet(
    t("状态记录", "History"),
    t("按时间倒序", "Newest first"),
    h(
      "ol.story",
      events.filter((entry, i) => !repeatsPreviousEvent(entry, events[i - 1])).map(renderEntry).reverse(),
      issued && h("li", statusIcon("ok"), h("b", t("签发", "Issued")), h("span", formatDate(issued)))
    )
  );
}

const resultStyles = {
  valid: ["ok", t("有效", "Valid")],
  invalid: ["no", t("无效", "Invalid")],
  indeterminate: ["open", t("无法判定", "Indeterminate")],
};

// The operations and outcomes of queries.
const queryLabels = {
  search: t("检索", "Search"),
  info: t("读取信息", "Fields"),
  compare: t("信息比对", "Comparison"),
  copy: t("调取加注件", "Copy"),
  status: t("查询状态", "Status"),
  identity: t("身份核验", "Identity check"),
  consent: t("请求授权", "Consent"),
  code: t("扫码核验", "Scanned code"),
  answered: t("已答复", "answered"),
  same: t("一致", "match"),
  different: t("不一致", "no match"),
  "cannot-tell": t("无法判定", "cannot be determined"),
  "not-found": t("没有记录", "not found"),
  "not-allowed": t("未获授权", "not allowed"),
};

function usageRow({ time, province, requester, result, reasons, operation, outcome, purpose }) {
  if (!result) {
    return [
      formatDayAndTime(time),
      provinceName(province),
      [
        queryLabels[operation] ?? operation,
        t("：", ": "),
        queryLabels[outcome] ?? t("未答复", "not answered"),
        purpose && t(`（${purpose}）`, ` (${purpose})`),
      ],
    ];
  }

  const [kind, label] = resultStyles[result];
  return [
    formatDayAndTime(time),
    // Showing the document on this screen leaves a record too.
    requester === profile.authority ? t("本机关", "This authority") : provinceName(province),
    [statusIcon(kind), " ", label, kind !== "ok" && reasons[0] && t("：", ": ") + reasonText(reasons[0])],
  ];
}

const gapRow = ({ from, until, province }) => [
  formatDayAndTime(from),
  formatDayAndTime(until),
  province ? provinceName(province) : t("各地", "anywhere"),
];

// The records are loaded separately, because an unresponsive node can delay them by several
// seconds.
function usageSheet(query) {
  const [note, body] = [h("span"), h("div", h("p.pad.muted", t("正在读取…", "Loading…")))];

  async function loadRecords(loadedRecords, knownMissingNodes, knownGaps, cursor) {
    try {
      const page = await callAPI("credentials/uses", { ...query, before: cursor });
      const [records, missingNodes] = [
        [...loadedRecords, ...page.uses],
        new Set([...knownMissingNodes, ...(page.missing ?? [])]),
      ];
      const gaps = [
        ...knownGaps,
        ...(page.gaps ?? []).filter((gap) =>
          !knownGaps.some((n) => n.province === gap.province && n.from <= gap.from && n.until >= gap.until)
        ),
      ];
      const since = records.some((u) => u.time < page.since) ? page.queriesSince : page.since;
      const [days, n] = [
        Math.round((Date.now() - new Date(since)) / 86_400_000),
        records.length + (page.next ? "+" : ""),
      ];
      fill(
        note,
        t(`最近 ${days} 天 ${n} 次，其他机关不可见`, `${n} in the last ${days} days; hidden from other authorities`)
      );
      fill(
        body,
        missingNodes.size > 0 &&
          notice(
            "open",
            t(
              `${missingNodes.size} 个节点没有响应，记录可能不完整`,
              `${missingNodes.size} of the nodes did not respond; records may be missing`
            )
          ),
        records.length > 0 &&
          table([t("时间", "Time"), t("核验地", "Checked in"), t("结果", "Result")], records.map(usageRow)),
        gaps.length > 0 && notice("open", t("以下时段的记录可能不完整", "Records may be missing for the following periods")),
        gaps.length > 0 && table([t("自", "From"), t("至", "Until"), t("核验地", "Checked in")], gaps.map(gapRow)),
        page.next &&
          h("p.pad", button(t("更早的记录", "Earlier records"), () => loadRecords(records, missingNodes, gaps, page.next)))
      );
    } catch (error) {
      fill(
        body,
        h(
          "p.pad",
          error.status === 404 ? t("本省不保存用证记录。", "This province does not keep usage records.") : explainError(error)
        )
      );
    }
  }

  loadRecords([], [], []);
  return sheet(
    t("用证记录", "Usage records"),
    note,
    body,
    h(
      "p.pad.muted.small",
      t(
        "记录不含姓名和具体地点。查看本页会留下查询日志。",
        "Records do not contain names or exact locations. Access to this page is logged."
      )
    )
  );
}
