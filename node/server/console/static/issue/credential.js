// The Credential screen: a credential's status, its history and where it was used.

import { $, button, fill, h, notice, sign } from "../lib/dom.js";
import { firstButton, sheet, table } from "../lib/parts.js";
import { provinceName } from "../lib/shell.js";
import { date, t, when } from "../lib/text.js";
import { typeNames } from "../lib/types.js";
import { disputeOf, typeNameOf } from "../lib/verdict.js";
import { isOpen, proposalList } from "./approval.js";
import { ask } from "./requests.js";
import { go, state } from "./screen.js";
import { searchForm } from "./search.js";
import { explain, numberOf, statuses, statusOf, statusUnder, verbOf } from "./words.js";

/** Shows the credential that query names. Without a query it shows the authority's proposals. */
export async function credentialScreen({ page, show, signal }, query) {
  const result = h("div", { "aria-live": "polite" });
  show(searchForm(signal), result);
  $("#q", page).focus();
  try {
    const [proposals, history, names] = await Promise.all([
      ask("status-proposals"),
      query && ask("credentials/history", query),
      query?.identifier && typeNames(),
    ]);
    fill(result, history ? describe(query, history, proposals, names) : proposalList(proposals));
  } catch (error) {
    if (error.status === undefined) {
      throw error;
    }

    fill(result, notice("open", explain(error)));
  }
}

const message = (reason) => t(reason.zh, reason.en) ?? reason.code;

function describe(query, history, proposals, names) {
  const { verdict, subject, events } = history;
  if (history.foreign) {
    const issuer = verdict?.issuer.name;
    const detail = issuer
      ? t(`只有${issuer}能改变它的状态。`, `Only ${issuer} can change its status.`)
      : t(
          "只有其他机关声明过它的状态。如确属本机关，请扫码查找。",
          "Only other authorities have stated its status. If it is yours, scan it."
        );
    return state("open", t("不是本机关签发的", "Not issued by this authority"), detail);
  }

  if (!subject) {
    return state(
      "unread",
      t("没有认出这个证照", "The credential was not recognised"),
      verdict?.reasons.map(message).join(" ")
    );
  }

  const current = events.find((e) => e.inForce);
  const before = history.lowerVersion ? "in-doubt" : statusUnder(current);
  const status = statusOf(before);
  const { presentation, copy } = verdict?.credential ?? {};
  const typeName = verdict?.credential?.typeName
    ? typeNameOf(verdict.credential)
    : query.identifier && names.get(query.identifier.split(".")[5]);
  // Their dates are not the licence's.
  const { expires, issued } = presentation || copy ? {} : verdict?.credential ?? {};
  const name = history.identifier ? { identifier: history.identifier } : { subject };
  const { revision, lowerVersion } = history;
  const credential = { query, subject, name, typeName, current, before, number: numberOf(subject), revision };
  const facts = [
    typeName,
    t("编号 ", "number ") + credential.number,
    expires && t("有效期至 ", "expires ") + date(expires),
    query.handle && t("状态编号 ", "handle ") + query.handle,
    query.identifier && t("证照标识 ", "identifier ") + query.identifier,
  ];
  const stated = current || lowerVersion;
  const title = stated ? status.state : t("没有状态记录，按签发时的状态", "No status was stated; it stands as issued");
  const waiting = proposals.find((p) => isOpen(p) && p.count === 1 && p.events[0].subject === subject);
  const known = stated || verdict;
  return [
    state(known ? status.sign : "open", title, facts.filter(Boolean).join(t("，", ", ")), actions(credential, status)),
    history.disputedSince &&
      notice(
        "open",
        disputeOf(history),
        " ",
        h("a", { href: "services.html#objections" }, t("处理异议", "Open the objections"))
      ),
    lowerVersion &&
      notice(
        "open",
        t(
          `第 ${lowerVersion} 版已被暂扣、吊销或撤销。声明本版本的状态之前，核验显示“无法判定”。`,
          `Version ${lowerVersion} is suspended, revoked or rescinded. Checks are indeterminate until you state this version's status.`
        )
      ),
    !known &&
      notice(
        "open",
        t(
          "输错的号码也会这样显示。改变状态前请核对。",
          "A mistyped number looks the same. Check it before you change the status."
        )
      ),
    verdict &&
      verdict.result !== "valid" &&
      status === statuses.valid &&
      notice("open", t("现在核验不会显示有效：", "A check does not show it as valid: "), message(verdict.reasons[0])),
    waiting &&
      notice(
        "open",
        t(
          `${waiting.proposer} 已提请${verbOf(waiting.events[0])}，等待复核。`,
          `A proposal by ${waiting.proposer} awaits approval. `
        ),
        button(t("查看", "Open"), () => go("approval", waiting.id, credential))
      ),
    h("div.two", story(credential, events, issued), uses(query.identifier ? query : { subject })),
  ];
}

function actions(credential, status) {
  const change = (to) => () => go("change", credential, to);
  if (status.final) {
    return button(t("更正", "Correct"), change("valid"));
  }

  return [
    status === statuses.valid
      ? button(statuses.suspended.verb, change("suspended"))
      : firstButton(status === statuses.suspended ? t("解除暂扣", "Reinstate") : statuses.valid.verb, change("valid")),
    button(t("吊销、注销或撤销", "Revoke, cancel or rescind"), change("revoked")),
    button(statuses.superseded.verb, change("superseded")),
  ];
}

function story(credential, events, issued) {
  const item = ({ event, position, recorded, void: takenBack }) => {
    const corrected = events.some(({ event: { corrects } }) =>
      corrects?.position === position.position && corrects.index === position.index
    );
    const details = [
      when(event.effective),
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
        takenBack && t("（不再被采信）", " (no longer counts)")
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
      events.map(item).reverse(),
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
  same: t("一致", "same"),
  different: t("不一致", "different"),
  "cannot-tell": t("无法判定", "cannot tell"),
  "not-found": t("没有记录", "not found"),
  "not-allowed": t("未获授权", "not allowed"),
};

function useRow({ time, province, result, reasons, operation, outcome, purpose }) {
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
    provinceName(province),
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
        gaps.length > 0 && notice("open", t("以下时段的记录可能不全", "Records of these periods may be missing")),
        gaps.length > 0 && table([t("自", "From"), t("至", "Until"), t("核验地", "Checked in")], gaps.map(gapRow)),
        page.next && h("p.pad", button(t("更早的记录", "Earlier records"), () => load(all, missing, gaps, page.next)))
      );
    } catch (error) {
      if (error.status === undefined) {
        throw error;
      }

      fill(
        body,
        h(
          "p.pad",
          error.status === 404 ? t("本省不保存用证记录。", "This province keeps no records of use.") : explain(error)
        )
      );
    }
  }

  load([], [], []);
  return sheet(
    t("用证记录", "Records of use"),
    note,
    body,
    h(
      "p.pad.muted.small",
      t(
        "记录不含姓名和具体地点。查看本页会留下查询日志。",
        "Records contain no names or exact places. Opening this page is logged."
      )
    )
  );
}
