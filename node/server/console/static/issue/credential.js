// The Credential screen: the document, what a counter gets for it, its history and where it was used.

import { $, button, fill, h, notice, sign } from "../lib/dom.js";
import { firstButton, sheet, table } from "../lib/parts.js";
import { provinceName } from "../lib/shell.js";
import { date, t, when } from "../lib/text.js";
import { disputeOf } from "../lib/verdict.js";
import { Viewer } from "../lib/viewer.js";
import { concerns, isOpen } from "./approval.js";
import { counterView, loadPage, lookUp } from "./lookup.js";
import { ask, profile } from "./requests.js";
import { crumb, current, go, replace, state, workspace } from "./screen.js";
import { searchForm } from "./search.js";
import { affirm, expiryText, explain, statuses, statusOf, verbOf, withdrawCopy } from "./words.js";
import { Worklist } from "./worklist.js";

/** Shows the credential that query names. */
export async function credentialScreen({ page, show, signal }, query) {
  const result = h("div", { "aria-live": "polite" }, h("p.muted", t("正在读取…", "Loading…")));
  show(crumb(), searchForm(signal), result);
  $("#q", page).focus();
  try {
    const [proposals, credential] = await Promise.all([ask("status-proposals"), lookUp(query)]);
    if (signal.aborted) {
      return;
    }

    if (!credential.subject || credential.foreign) {
      return fill(result, describeRefused(credential));
    }

    workspace.list?.markOpened(credential);
    current.viewer = credential.verdict && viewerOf(credential);
    fill(result, describe(credential, proposals));
    if (query.file) {
      current.viewer.toggle();
    }
  } catch (error) {
    const retry = button(t("再试一次", "Try again"), () => replace("credential", query));
    fill(result, notice("open", explain(error)), retry);
  }
}

function viewerOf({ verdict, query }) {
  return new Viewer(verdict, (number) => loadPage(query, number), () => replace("credential", query));
}

const message = (reason) => t(reason.zh, reason.en) ?? reason.code;

function describeRefused({ foreign, verdict, query }) {
  if (query.ranges) {
    return state(
      "unread",
      t("没有找到这些摘要的记录", "No record matches these digests"),
      t(
        "摘要有误，或本机关从未确认过这份文件。请从台账中重新复制整个单元格。",
        "Either a digest is incorrect, or this authority never affirmed the file. Copy the whole cell from your ledger again."
      )
    );
  }

  const path = query.path && query.path + t("：", ": ");
  if (!foreign) {
    const reasons = verdict?.reasons.map(message).join(t("。", " "));
    const fileWasRead = query.file && verdict.result !== "not-read";
    if (fileWasRead) {
      return state("open", t("不能用这份文件办理", "This file cannot be used to change a status"), [path, reasons]);
    }

    return state("unread", t("没有认出这个证照", "The credential was not recognised"), [path, reasons]);
  }

  const issuer = verdict?.issuer?.name;
  const detail = issuer
    ? t(`只有${issuer}能改变它的状态。`, `Only ${issuer} can change its status.`)
    : t(
        "只有其他机关声明过它的状态。如确属本机关，请提供文件或扫码。",
        "Only other authorities have published a status for this credential. If your authority issued it, provide its file or scan its code."
      );
  return state("open", t("不是本机关签发的", "Not issued by this authority"), [path, detail]);
}

function describe(credential, proposals) {
  const { query, verdict, subject, events, lowerVersion } = credential;
  const { presentation, copy, issued } = verdict?.credential ?? {};
  const hasOwnDates = presentation || copy;
  const waiting = proposals.find((p) => isOpen(p) && concerns(p.events[0], credential));
  return [
    query.ranges &&
      credential.unknownRanges &&
      notice(
        "open",
        t(
          "较早的摘要没有记录：那一版文件从未单独确认过，或摘要有误。如果有误，那一版不受本次办理影响。",
          "There is no record of one of the earlier digests. Either that revision was never affirmed separately, or the digest is incorrect. If the digest is incorrect, your change will not affect that revision."
        )
      ),
    credential.unattributed &&
      notice(
        "open",
        t(
          "这份文件的签章证书由多个机关共用，还没有机关确认过它，系统无法判断是不是本机关签发的。",
          "Several authorities share this file's certificate, and none has affirmed the file. The system cannot tell whether you are the issuer."
        )
      ),
    credential.disputedSince &&
      notice(
        "open",
        disputeOf(credential),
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
    waiting &&
      notice(
        "open",
        t(
          `${waiting.proposer} 已提请${verbOf(waiting.events[0])}，等待复核。`,
          `A proposal by ${waiting.proposer} is awaiting approval. `
        ),
        button(t("查看提请", "Open the proposal"), () => go("approval", waiting.id, [credential]))
      ),
    counterView(credential, actions(credential), current.viewer?.button),
    h("div.two", story(credential, events, !hasOwnDates && issued), uses(query.identifier ? query : { subject })),
  ];
}

function actions(credential) {
  const status = statusOf(credential.status);
  const change = (to) => () => go("change", credential, to);
  if (status.final) {
    return button(t("更正", "Correct"), change("valid"));
  }

  const mayAffirm = credential.query.file && !credential.refusal;
  const affirmLabel = credential.ranges && credential.current ? t("修改有效期", "Change the expiry date") : affirm;
  const affirmButton = credential.ranges && !credential.current ? firstButton : button;
  return [
    mayAffirm && affirmButton(affirmLabel, () => go("list", new Worklist([credential.query]))),
    status === statuses.valid
      ? button(statuses.suspended.verb, change("suspended"))
      : firstButton(status === statuses.suspended ? t("解除暂扣", "Reinstate") : statuses.valid.verb, change("valid")),
    button(t("吊销、注销或撤销", "Revoke, cancel or rescind"), change("revoked")),
    button(credential.ranges ? withdrawCopy.verb : statuses.superseded.verb, change("superseded")),
  ];
}

// One statement about a file is an event for each of its signed ranges.
const repeats = (logged, before) =>
  logged.event.kind === "file" &&
  before?.event.kind === "file" &&
  before.event.status === logged.event.status &&
  before.position.position === logged.position.position;

function story(credential, events, issued) {
  const item = ({ event, position, recorded, void: takenBack }) => {
    const corrected = events.some(({ event: { corrects } }) =>
      corrects?.position === position.position && corrects.index === position.index
    );
    const details = [
      when(event.effective),
      event.expires && expiryText(event.expires),
      event.licence && t("与其证照标识共用状态", "shares its status with the licence identifier"),
      event.reason,
      when(recorded) !== when(event.effective) && t("记录于 ", "recorded ") + when(recorded),
    ];
    const onclick = (click) => {
      click.preventDefault();
      go("progress", position.position, { credential, event, index: position.index });
    };

    return h(
      "li",
      sign(statusOf(event.status).sign),
      h(
        "b",
        verbOf(event),
        corrected && t("（已被更正）", " (corrected)"),
        takenBack && t("（不再被采信）", " (no longer trusted)")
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
    t("最近的在上面", "Newest first"),
    h(
      "ol.story",
      events.filter((logged, i) => !repeats(logged, events[i - 1])).map(item).reverse(),
      issued && h("li", sign("ok"), h("b", t("签发", "Issued")), h("span", date(issued)))
    )
  );
}

const results = {
  valid: ["ok", t("有效", "Valid")],
  invalid: ["no", t("无效", "Invalid")],
  indeterminate: ["open", t("无法判定", "Indeterminate")],
};

// The operations and outcomes of queries.
const asked = {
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

function useRow({ time, province, requester, result, reasons, operation, outcome, purpose }) {
  if (!result) {
    return [
      when(time),
      provinceName(province),
      [
        asked[operation] ?? operation,
        t("：", ": "),
        asked[outcome] ?? t("未答复", "not answered"),
        purpose && t(`（${purpose}）`, ` (${purpose})`),
      ],
    ];
  }

  const [kind, word] = results[result];
  return [
    when(time),
    // Showing the document on this screen leaves a record too.
    requester === profile.authority ? t("本机关", "This authority") : provinceName(province),
    [sign(kind), " ", word, kind !== "ok" && reasons[0] && t("：", ": ") + message(reasons[0])],
  ];
}

const gapRow = ({ from, until, province }) => [
  when(from),
  when(until),
  province ? provinceName(province) : t("各地", "anywhere"),
];

// The records load by themselves, because a silent node delays them for seconds.
function uses(query) {
  const [note, body] = [h("span"), h("div", h("p.pad.muted", t("正在读取…", "Loading…")))];

  async function load(earlier, silent, named, before) {
    try {
      const page = await ask("credentials/uses", { ...query, before });
      const [all, missing] = [[...earlier, ...page.uses], new Set([...silent, ...(page.missing ?? [])])];
      const gaps = [
        ...named,
        ...(page.gaps ?? []).filter((g) =>
          !named.some((n) => n.province === g.province && n.from <= g.from && n.until >= g.until)
        ),
      ];
      const since = all.some((u) => u.time < page.since) ? page.queriesSince : page.since;
      const [days, n] = [Math.round((Date.now() - new Date(since)) / 86_400_000), all.length + (page.next ? "+" : "")];
      fill(
        note,
        t(`最近 ${days} 天 ${n} 次，其他机关看不到`, `${n} in the last ${days} days; hidden from other authorities`)
      );
      fill(
        body,
        missing.size > 0 &&
          notice(
            "open",
            t(
              `${missing.size} 个节点没有应答，记录可能不全`,
              `${missing.size} of the nodes did not respond; records may be missing`
            )
          ),
        all.length > 0 && table([t("时间", "Time"), t("核验地", "Checked in"), t("结果", "Result")], all.map(useRow)),
        gaps.length > 0 && notice("open", t("以下时段的记录可能不全", "Records may be missing for the following periods")),
        gaps.length > 0 && table([t("自", "From"), t("至", "Until"), t("核验地", "Checked in")], gaps.map(gapRow)),
        page.next && h("p.pad", button(t("更早的记录", "Earlier records"), () => load(all, missing, gaps, page.next)))
      );
    } catch (error) {
      fill(
        body,
        h(
          "p.pad",
          error.status === 404 ? t("本省不保存用证记录。", "This province does not keep usage records.") : explain(error)
        )
      );
    }
  }

  load([], [], []);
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
