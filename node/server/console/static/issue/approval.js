// The second officer's screens: the list of proposals, and one proposal. The node enforces who may
// decide.

import { sheet, sleep, table } from "../lib/components.js";
import { $, button, download, h, notice } from "../lib/dom.js";
import { formatDayAndTime, t } from "../lib/text.js";
import { abbreviateDigest, formatCount, isAffirmation, statementLines, statusInfo } from "./labels.js";
import { examineFile, forEachWithProgress, lookUp } from "./lookup.js";
import { callAPI, profile, retryUntilSettled } from "./requests.js";
import { breadcrumb, navigate, replaceScreen, screenHeader } from "./screen.js";
import { searchForm } from "./search.js";
import {
  affirmationNotice,
  confirmationForm,
  describeEffect,
  eventTable,
  renderStatement,
  renderSummary,
  runWithControlsDisabled,
  statementIntro,
  unknownOutcomeNotice,
} from "./statement.js";

const stageLabels = {
  pending: t("等待复核，尚未发布", "Awaiting approval; not published yet"),
  approved: t("已复核，发布结果待确认", "Approved; publication not confirmed yet"),
  recorded: t("已发布", "Published nationwide"),
  rejected: t("已退回，未发布", "Rejected; not published"),
  outdated: t("等待复核期间证照状态已变化，本事项未发布", "Not published, because a credential changed while approval was pending"),
  expired: t("已过期，请查看证照的状态记录", "Expired; see the credential's history"),
};

/** Reports whether a proposal still needs an officer. */
export const isOpen = (proposal) => proposal.stage === "pending" || proposal.stage === "approved";

const isEventAbout = (event, credential) => Boolean(credential.subjects?.includes(event.subject));

/**
 * Returns the event that says what a proposal's events do to a credential, or undefined. A folder's
 * proposal may both affirm a version and supersede it, and then the adverse status counts.
 */
export function decidingEvent(events, credential) {
  const ownEvents = events.filter((event) => isEventAbout(event, credential));
  return ownEvents.find((event) => event.status !== "valid") ?? ownEvents[0];
}

// The last proposal that was loaded with all its events. The node keeps only the first event of a
// closed proposal, and that event may be about a different credential.
let lastWholeProposal;

const proposalTitle = (proposal) =>
  proposal.count === 1
    ? `${describeEffect(proposal.events[0])} ${abbreviateDigest(proposal.events[0].subject)}`
    : t(`批量 ${formatCount(proposal.count)} 行`, `${formatCount(proposal.count)} lines`);

/** Creates the list of all open proposals and the latest closed ones. */
export function proposalList(proposals) {
  if (proposals.length === 0 && !profile.secondOfficer) {
    return null;
  }

  const openProposals = proposals.filter(isOpen);
  const renderRow = (proposal) => [
    proposalTitle(proposal),
    `${proposal.proposer} ${formatDayAndTime(proposal.proposed)}`,
    stageLabels[proposal.stage],
    proposal.decider,
    button(
      isOpen(proposal) && !proposal.own ? t("复核", "Review") : t("查看", "Open"),
      () => navigate("approval", proposal.id)
    ),
  ];
  const headings = [
    t("事项", "Change"),
    t("提请", "Proposed"),
    t("进展", "Stage"),
    t("决定人", "Decided by"),
    t("操作", "Action"),
  ];
  return sheet(
    t("复核事项", "Approvals"),
    t(`${openProposals.length} 件等待复核`, `${openProposals.length} pending`),
    proposals.length > 0 &&
      table(
        headings,
        [...openProposals, ...proposals.filter((proposal) => !isOpen(proposal)).slice(0, 20)].map(renderRow)
      )
  );
}

/**
 * Shows a proposal, or its progress once it is recorded. A proposal contains only digests, so names
 * are taken from the credentials that the officer has provided. wasAlreadyDecided means that
 * another decision came first.
 */
export async function approvalScreen({ page, show, signal }, id, credentials = [], wasAlreadyDecided = false) {
  const proposal = await callAPI(`status-proposals/${id}`);
  if (signal.aborted) {
    return;
  }

  if (proposal.events.length === proposal.count) {
    lastWholeProposal = proposal;
  }

  const events = proposal.events.map((e) => ({ ...e, origin: credentials.find((c) => isEventAbout(e, c))?.label }));
  const [firstEvent] = events;
  const allEvents = lastWholeProposal?.id === proposal.id ? lastWholeProposal.events : [];
  const ownEvent = credentials.length === 1 ? decidingEvent(allEvents, credentials[0]) : undefined;
  const credential = ownEvent && credentials[0];
  const fitsOneSentence =
    proposal.count === 1 && ["credential", "file"].includes(firstEvent.kind) && !firstEvent.expires &&
    !firstEvent.sourceStatusCode;
  const event = fitsOneSentence ? firstEvent : undefined;
  const attribution =
    t(
      `${proposal.proposer} 于${formatDayAndTime(proposal.proposed)} 提请。`,
      `Proposed by ${proposal.proposer}, ${formatDayAndTime(proposal.proposed)}. `
    ) +
    (proposal.decider
      ? t(
        `${proposal.decider} 于${formatDayAndTime(proposal.decided)} 决定。`,
        `Decided by ${proposal.decider}, ${formatDayAndTime(proposal.decided)}.`
      )
      : "");
  const warning =
    wasAlreadyDecided &&
    proposal.stage !== "outdated" &&
    notice(
      "open",
      t("该事项此前已办结，您的决定未予记录。", "This proposal had already been closed, so your decision was not recorded.")
    );
  if (proposal.stage === "recorded") {
    const remarks = [warning, h("p.lead", attribution)];
    return replaceScreen("progress", proposal.position, { credential, event: ownEvent ?? event, remarks });
  }

  history.replaceState(history.state, "", `#approval=${id}`);
  page.classList.add("narrow");
  const lines = event ? statementLines(event, event.origin) : [proposalTitle(proposal)];
  const downloadEvents = () =>
    download("proposal.ndjson", "application/x-ndjson", proposal.events.map((e) => `${JSON.stringify(e)}\n`).join(""));
  show(
    breadcrumb(credential),
    screenHeader(
      isOpen(proposal) ? "open" : "no",
      stageLabels[proposal.stage],
      attribution,
      event?.kind === "credential" &&
        button(t("状态记录", "History"), () => navigate("credential", credential?.query ?? { subject: event.subject }))
    ),
    warning,
    connectorNotice(proposal),
    isOpen(proposal) && !proposal.own &&
      [comparisonNotice(events, credentials), searchForm(signal, (queries) => replaceScreen("compare", id, queries))],
    !event &&
      isOpen(proposal) &&
      sheet(
        t("待发布的变更", "Changes to publish"),
        button(t("下载全部", "Download all"), downloadEvents),
        renderSummary(events, 20),
        proposal.count > 20 &&
          h("details.pad", h("summary", t("按原顺序查看每一行", "Show all lines in their original order")), eventTable(events))
      ),
    h(
      "section.says",
      isOpen(proposal) && statementIntro(),
      renderStatement(lines),
      isOpen(proposal) && decisionForm(proposal, event, credentials)
    )
  );
  if (proposal.own && proposal.stage === "pending") {
    await awaitDecision(proposal, credentials, signal);
  }
}

// A connector makes a valid licence indeterminate before it proposes a final status for it.
function connectorNotice({ stage, events }) {
  const terminatesLicence = (e) => /^sync($|[:@])/.test(e.sourceStatusCode ?? "") && statusInfo(e.status).final;
  return (
    ["pending", "rejected"].includes(stage) &&
    events.some(terminatesLicence) &&
    notice(
      "open",
      t(
        "本事项由连接器按业务系统的数据提请。退回不会恢复证照：在业务系统中改正相应记录之前，原本有效的证照一直显示“无法判定”。",
        "The connector proposed this change based on your database. Rejecting it does not reinstate the licences: a licence that was valid stays “Indeterminate” until its row is corrected in your system."
      )
    )
  );
}

/** Looks queries up, and returns to a proposal with their credentials. */
export async function compareScreen({ show, signal }, id, queries) {
  const credentials = [];
  const title = t("正在核对…", "Comparing…");
  await forEachWithProgress(queries, { title, report: show, signal }, async (query) => {
    credentials.push(await (query.file ? examineFile(query) : lookUp(query)));
  });

  if (!signal.aborted) {
    replaceScreen("approval", id, credentials);
  }
}

function comparisonNotice(events, credentials) {
  if (credentials.length === 0) {
    return notice(
      "open",
      t(
        "复核事项不含姓名和文件名。请按决定书提供文件、扫码或输入证照标识，核对是否为同一证照。",
        "Proposals do not contain holder names or file names. To confirm that this is the right credential, provide the files, code or identifier named in the official decision."
      )
    );
  }

  const unmatchedCount = events.filter((e) => !e.origin).length;
  if (unmatchedCount === 0) {
    return notice("ok", t("本事项只涉及您提供的证照。", "The proposal affects only the credentials that you provided."));
  }

  if (unmatchedCount === events.length) {
    return notice("no", t("本事项与您提供的证照不符。", "The proposal does not match the credentials that you provided."));
  }

  return notice(
    "open",
    t(
      `有 ${formatCount(unmatchedCount)} 行与您提供的证照不符：可能是其旧版本或关联的证照，也可能是其他证照。`,
      `Lines that do not match the credentials you provided: ${formatCount(unmatchedCount)}. They may refer to earlier versions, a linked licence or a different credential.`
    )
  );
}

function decisionForm(proposal, event, credentials) {
  const decide = (verb) => async (report) => {
    try {
      await retryUntilSettled(
        () => callAPI(`status-proposals/${proposal.id}/${verb}`, {}),
        () => report(unknownOutcomeNotice())
      );
      replaceScreen("approval", proposal.id, credentials);
    } catch (error) {
      if (error.problem?.code !== "conflict") {
        throw error;
      }

      replaceScreen("approval", proposal.id, credentials, true);
    }
  };

  const rejectButton =
    proposal.stage === "pending" &&
    button(
      proposal.own ? t("撤回", "Withdraw") : t("退回", "Reject"),
      () => runWithControlsDisabled($(".messages"), decide("reject"))
    );
  if (proposal.own && proposal.stage === "pending") {
    return [
      h(
        "p",
        t(
          "请本机关另一位经办人在 7 天内登录复核。",
          "Ask another officer of this authority to sign in and approve it within 7 days."
        )
      ),
      h("div.messages"),
      rejectButton,
    ];
  }

  return [
    proposal.events.some(isAffirmation) && affirmationNotice(),
    confirmationForm(
      {
        checkboxLabel: event && t("我已核对证照和变更内容", "I have checked the credential and the change"),
        lines: proposal.count,
        text: t("同意并向全国发布", "Approve and publish nationwide"),
        action: decide("approve"),
      },
      rejectButton
    ),
  ];
}

async function awaitDecision({ id }, credentials, signal) {
  for (await sleep(2000); !signal.aborted; await sleep(2000)) {
    const latestProposal = (await callAPI("status-proposals").catch(() => [])).find((proposal) => proposal.id === id);
    if (latestProposal && !isOpen(latestProposal) && !signal.aborted) {
      return replaceScreen("approval", id, credentials);
    }
  }
}
