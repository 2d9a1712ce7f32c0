// The second officer's screens: the list of proposals, and one proposal. The node enforces who may
// decide.

import { $, button, download, h, notice } from "../lib/dom.js";
import { pause, sheet, table } from "../lib/parts.js";
import { t, when } from "../lib/text.js";
import { examineFile, lookUp, withProgress } from "./lookup.js";
import { ask, persist, profile } from "./requests.js";
import { crumb, go, replace, state } from "./screen.js";
import { searchForm } from "./search.js";
import {
  attempt,
  confirmation,
  effectOf,
  eventTable,
  speaker,
  statement,
  summary,
  unknownOutcome,
  vouching,
} from "./statement.js";
import { affirms, count, numberOf, sentence, statusOf } from "./words.js";

const stages = {
  pending: t("等待复核，还没有声明", "Awaiting approval; not published yet"),
  approved: t("已复核，还不知道是否已记录", "Approved; publication not confirmed yet"),
  recorded: t("已声明", "Published nationwide"),
  rejected: t("已退回，没有声明", "Rejected; not published"),
  outdated: t("等待期间证照有了新的声明，本事项没有声明", "Not published, because a credential changed while approval was pending"),
  expired: t("已过期，请查看证照的状态记录", "Expired; see the credential's history"),
};

/** Reports whether a proposal still needs an officer. */
export const isOpen = (p) => p.stage === "pending" || p.stage === "approved";

/** Reports whether an event is about a credential that was looked up. */
export const concerns = (event, credential) => Boolean(credential.subjects?.includes(event.subject));

const titleOf = (p) =>
  p.count === 1
    ? `${effectOf(p.events[0])} ${numberOf(p.events[0].subject)}`
    : t(`批量 ${count(p.count)} 行`, `${count(p.count)} lines`);

/** Creates the list of all open proposals and the latest closed ones. */
export function proposalList(proposals) {
  if (proposals.length === 0 && !profile.secondOfficer) {
    return null;
  }

  const open = proposals.filter(isOpen);
  const row = (p) => [
    titleOf(p),
    `${p.proposer} ${when(p.proposed)}`,
    stages[p.stage],
    p.decider,
    button(isOpen(p) && !p.own ? t("复核", "Review") : t("查看", "Open"), () => go("approval", p.id)),
  ];
  const heads = [
    t("事项", "Change"),
    t("提请", "Proposed"),
    t("进展", "Stage"),
    t("决定人", "Decided by"),
    t("操作", "Action"),
  ];
  return sheet(
    t("复核事项", "Approvals"),
    t(`${open.length} 件等待复核`, `${open.length} pending`),
    proposals.length > 0 && table(heads, [...open, ...proposals.filter((p) => !isOpen(p)).slice(0, 20)].map(row))
  );
}

/**
 * Shows a proposal, or its progress once it is recorded. A proposal has only digests, so the
 * credentials that the officer has given lend it their names. late means that another decision came
 * first.
 */
export async function approvalScreen({ page, show, signal }, id, credentials = [], late = false) {
  const p = await ask(`status-proposals/${id}`);
  if (signal.aborted) {
    return;
  }

  const events = p.events.map((e) => ({ ...e, origin: credentials.find((c) => concerns(e, c))?.label }));
  const [first] = events;
  const credential = credentials.length === 1 && concerns(first, credentials[0]) ? credentials[0] : undefined;
  const fitsOneSentence =
    p.count === 1 && ["credential", "file"].includes(first.kind) && !first.expires && !first.sourceStatusCode;
  const event = fitsOneSentence ? first : undefined;
  const people =
    t(`${p.proposer} 于${when(p.proposed)} 提请。`, `Proposed by ${p.proposer}, ${when(p.proposed)}. `) +
    (p.decider ? t(`${p.decider} 于${when(p.decided)} 决定。`, `Decided by ${p.decider}, ${when(p.decided)}.`) : "");
  const warning =
    late &&
    p.stage !== "outdated" &&
    notice(
      "open",
      t("这件事已先有了结果，您的决定没有记录。", "This proposal had already been closed, so your decision was not recorded.")
    );
  if (p.stage === "recorded") {
    const remarks = [warning, h("p.lead", people)];
    return replace("progress", p.position, { credential, event: credential ? first : event, remarks });
  }

  history.replaceState(history.state, "", `#approval=${id}`);
  page.classList.add("narrow");
  const lines = event ? sentence(event, event.origin) : [titleOf(p)];
  const save = () =>
    download("proposal.ndjson", "application/x-ndjson", p.events.map((e) => `${JSON.stringify(e)}\n`).join(""));
  show(
    crumb(credential),
    state(
      isOpen(p) ? "open" : "no",
      stages[p.stage],
      people,
      event?.kind === "credential" &&
        button(t("状态记录", "History"), () => go("credential", credential?.query ?? { subject: event.subject }))
    ),
    warning,
    connectorNotice(p),
    isOpen(p) && !p.own && [comparison(events, credentials), searchForm(signal, (all) => replace("compare", id, all))],
    !event &&
      isOpen(p) &&
      sheet(
        t("将声明", "Changes to publish"),
        button(t("下载全部", "Download all"), save),
        summary(events, 20),
        p.count > 20 &&
          h("details.pad", h("summary", t("按原顺序查看每一行", "Show all lines in their original order")), eventTable(events))
      ),
    h("section.says", isOpen(p) && speaker(), statement(lines), isOpen(p) && decision(p, event, credentials))
  );
  if (p.own && p.stage === "pending") {
    await awaitDecision(p, credentials, signal);
  }
}

// A connector makes a valid licence indeterminate before it proposes a final status for it.
function connectorNotice({ stage, events }) {
  const endsLicence = (e) => /^sync($|[:@])/.test(e.sourceStatusCode ?? "") && statusOf(e.status).final;
  return (
    ["pending", "rejected"].includes(stage) &&
    events.some(endsLicence) &&
    notice(
      "open",
      t(
        "本事项由连接器按业务系统的数据提请。退回不会恢复证照：在业务系统中改正那一行之前，原本有效的证照一直显示“无法判定”。",
        "The connector proposed this change based on your database. Rejecting it does not reinstate the licences: a licence that was valid stays “Indeterminate” until its row is corrected in your system."
      )
    )
  );
}

/** Looks queries up, and returns to a proposal with their credentials. */
export async function compareScreen({ show, signal }, id, queries) {
  const credentials = [];
  const title = t("正在核对…", "Comparing…");
  await withProgress(queries, { title, report: show, signal }, async (query) => {
    credentials.push(await (query.file ? examineFile(query) : lookUp(query)));
  });

  if (!signal.aborted) {
    replace("approval", id, credentials);
  }
}

function comparison(events, credentials) {
  if (credentials.length === 0) {
    return notice(
      "open",
      t(
        "提请中没有姓名和文件名。请按决定书提供文件、扫码或输入证照标识，核对是不是同一证照。",
        "Proposals do not contain holder names or file names. To confirm that this is the right credential, provide the files, code or identifier named in the official decision."
      )
    );
  }

  const unnamed = events.filter((e) => !e.origin).length;
  if (unnamed === 0) {
    return notice("ok", t("本事项只涉及您提供的证照。", "The proposal affects only the credentials that you provided."));
  }

  if (unnamed === events.length) {
    return notice("no", t("本事项与您提供的证照不符。", "The proposal does not match the credentials that you provided."));
  }

  return notice(
    "open",
    t(
      `有 ${count(unnamed)} 行与您提供的证照不符：可能是其旧版本或关联的证照，也可能是别的证照。`,
      `Lines that do not match the credentials you provided: ${count(unnamed)}. They may refer to earlier versions, a linked licence or a different credential.`
    )
  );
}

function decision(p, event, credentials) {
  const decide = (verb) => async (report) => {
    try {
      await persist(() => ask(`status-proposals/${p.id}/${verb}`, {}), () => report(unknownOutcome()));
      replace("approval", p.id, credentials);
    } catch (error) {
      if (error.problem?.code !== "conflict") {
        throw error;
      }

      replace("approval", p.id, credentials, true);
    }
  };

  const reject =
    p.stage === "pending" &&
    button(p.own ? t("撤回", "Withdraw") : t("退回", "Reject"), () => attempt($(".messages"), decide("reject")));
  if (p.own && p.stage === "pending") {
    return [
      h(
        "p",
        t(
          "请本机关另一位经办人在 7 天内登录复核。",
          "Ask another officer of this authority to sign in and approve it within 7 days."
        )
      ),
      h("div.messages"),
      reject,
    ];
  }

  return [
    p.events.some(affirms) && vouching(),
    confirmation(
      {
        pledge: event && t("我已核对证照和要作的改变", "I have checked the credential and the change"),
        lines: p.count,
        text: t("同意，向全国声明", "Approve and publish nationwide"),
        action: decide("approve"),
      },
      reject
    ),
  ];
}

async function awaitDecision({ id }, credentials, signal) {
  for (await pause(2000); !signal.aborted; await pause(2000)) {
    const now = (await ask("status-proposals").catch(() => [])).find((p) => p.id === id);
    if (now && !isOpen(now) && !signal.aborted) {
      return replace("approval", id, credentials);
    }
  }
}
