// Who verified whose licences, and how often they failed. Only this screen needs a sign-in.

import { deadline } from "../lib/api.js";
import { count, headline, sheet } from "../lib/board.js";
import { button, download, fill, h, notice } from "../lib/dom.js";
import { provinceName, showUser } from "../lib/shell.js";
import { signInForm } from "../lib/signin.js";
import { t } from "../lib/text.js";
import { failure, get, legend, matrix, part, say, shortName } from "./parts.js";

const periods = [["days=1", t("最近一天", "Last day")], ["days=7", t("7 天", "7 days")], ["days=30", t("30 天", "30 days")], ["today=true", t("今天（仅本省）", "Today, here only")]];
const [high, veryHigh] = [0.05, 0.2]; // shares of failures from which a cell is coloured

const objection = (user) => user.role !== "operator" && t("互认情况只供运维人员查看，请用运维人员的令牌或账号登录。", "The counts are for operators. Sign in as one.");

// Four characters at most, to fit a cell.
function compact(n) {
  const [unit, name] = t([[1e8, "亿"], [1e4, "万"]], [[1e9, "G"], [1e6, "M"], [1e3, "k"]]).find(([unit]) => n >= unit) ?? [1, ""];
  return (n / unit < 10 ? Math.floor((n / unit) * 10) / 10 : Math.floor(n / unit)) + name;
}

// Results that are withheld may all be failures, or none, so the share is then only a bound.
function failed({ checks, failed, merged }) {
  const percent = (n, round) => `${round((100 * n) / checks)}%`;
  if (merged === checks) return "?";
  if (merged > 0) return failed * 100 >= checks ? `≥${percent(failed, Math.floor)}` : `≤${percent(failed + merged, Math.ceil)}`;
  return failed > 0 && failed * 100 < checks ? "<1%" : percent(failed, Math.round);
}

function cell(tally, who, compared) {
  if (!tally?.checks) return h("td", "·");
  const share = tally.failed / tally.checks;
  const lines = [who, t(`核验 ${count(tally.checks)} 次：有效 ${count(tally.valid)}，未通过 ${count(tally.failed)}（其中无效 ${count(tally.invalid)}），结果不公开 ${count(tally.merged)}`,
    `${count(tally.checks)} checks: ${count(tally.valid)} valid, ${count(tally.failed)} failed (${count(tally.invalid)} invalid), ${count(tally.merged)} withheld`),
  compared && t(`用证记录：核验方报 ${count(compared.sent.checks)} 条，签发方报 ${count(compared.received.checks)} 条`,
    `Records of use: the verifier reports ${count(compared.sent.checks)}, the home ${count(compared.received.checks)}`)];
  return h(`td.${share >= veryHigh ? "very-high" : share >= high ? "high" : "yes"}.${compared?.differs ? "differs" : ""}`, { title: lines.filter(Boolean).join("\n") },
    compact(tally.checks), h("small", failed(tally)));
}

function row(m, { members, running }) {
  const gaps = [[m.missing, t("天未报送", "missing")], [m.absurd, t("天数字不可信", "absurd")], [m.partial, t("天不全", "partial")]].filter(([days]) => days.length > 0);
  const notes = gaps.map(([days, word]) => h("span", { title: days.join(" ") }, t(`${days.length} ${word} `, `${days.length} d ${word} `)));
  const whole = (kind, ...text) => ({ name: shortName(m), cells: h(`td.whole.${kind}`, { colspan: members.length + 1 }, text) });
  if (m.host) return whole("", t(`由${provinceName(m.host)}托管，自己不核验`, `Hosted by ${provinceName(m.host)}; it verifies nothing`));
  if (m.reported === 0 && gaps.length > 0) return whole("missing", t("缺报，不是零：", "Missing, not zero: "), notes);
  if (m.reported === 0) return whole("", running ? t("今天的数字明天才报送", "It reports today's figures tomorrow") : t("这段时间不用报送", "It owes no report for these days"));
  const cells = members.map((home) => {
    const c = m.cells.find((c) => c.home === home.code);
    return cell(c?.tally, t(`${shortName(m)}核验${shortName(home)}的证照`, `${shortName(m)} verified licences of ${shortName(home)}`), c?.compared);
  });
  return { name: [shortName(m), gaps.length > 0 && h("small.missing", notes)], cells: [cell(m.total, t("合计，含来源不明的和合并的小数目", "Total, with unknown homes and merged small counts")), cells] };
}

function csvButton(counts, headers, message) {
  async function save() {
    fill(message);
    const days = (Date.parse(counts.until) - Date.parse(counts.from)) / 86400e3 + 1;
    try {
      const response = await fetch(`../v1/country/counts.csv?days=${days}&until=${counts.until}`, { headers, signal: deadline(300_000) });
      if (!response.ok) throw Object.assign(new Error(`HTTP ${response.status}`), { status: response.status });
      download(`hutong-counts-${counts.from}-${counts.until}.csv`, "text/csv", await response.blob());
    } catch (error) {
      fill(message, failure(t("明细", "the CSV file"), error));
    }
  }
  return button(t("下载明细（CSV）", "Download all rows (CSV)"), save);
}

function render(counts, period, headers) {
  const title = t("谁核验了谁的证照", "Who verified whose licences");
  const message = h("div.part");
  const incomplete = counts.members.some((m) => m.missing.length + m.absurd.length > 0);
  const choices = periods.map(([query, name]) => h("a", { href: `#counts&${query}`, "aria-current": String(query === period) }, name));
  return [
    headline(incomplete || counts.warnings.length > 0 ? "open" : "paper", say(counts.summary),
      [counts.from === counts.until ? counts.from : t(`${counts.from} 至 ${counts.until}`, `${counts.from} to ${counts.until}`), t("，北京时间", ", China Standard Time")]),
    h("div.buttons", h("nav.tabs", { "aria-label": t("时段", "Period") }, choices), !counts.running && csvButton(counts, headers, message)), message,
    counts.warnings.length > 0 && notice("open", counts.warnings.map((text) => h("p", say(text)))),
    sheet(title, h("span.muted", t("每行是核验方，每列是签发方。格内上面是核验次数，下面是未通过的比例", "A row verified the licences of a column. A cell has the checks, and below them the share that failed")),
      legend(["high", "5%", t("未通过的较多", "many failed")], ["very-high", "20%", t("未通过的很多", "very many failed")], ["differs", "≠", t("双方报的数字不一致", "the two sides disagree")],
        ["", "·", counts.running ? t("没有核验", "no checks") : t("每天都不足 10 次", "fewer than 10 on each day")], ["", "≥ ≤ ?", t("有些结果因次数太少而不公开", "some results are too few to publish")]),
      matrix(title, [t("核验方", "Verifier"), t("合计", "Total")], counts.members, counts.members.map((m) => row(m, counts))))];
}

export function countsScreen(query) {
  const [period] = periods.find(([p]) => query.toString().endsWith(p)) ?? periods[1];
  async function read() {
    const session = await get("session");
    showUser(session.user);
    // The seconds that are left would make each response differ, and the form would lose what was typed.
    const state = { ...session, user: session.user && { ...session.user, secondsLeft: 0 } };
    if (!state.user || objection(state.user)) return { state };
    const headers = { "Hutong-Session": state.user.id };
    return { headers, counts: await get(`country/counts?${period}`, { headers }) };
  }
  const signIn = (state) => h("div.narrow", h("h1", t("登录后查看互认情况", "Sign in to see the counts")),
    h("p.lead", t("各省的核验数量不公开，需要本节点运维人员的令牌或账号。", "The members' numbers of checks are not public. You need an operator's token or account at this node.")),
    signInForm(state, { role: "operator", objection, onDone: counts.load }));
  const counts = part(t("互认情况", "the counts"), read, ({ state, headers, counts }) => (state ? signIn(state) : render(counts, period, headers)));
  return { element: h("div.parts", counts.element), parts: [counts] };
}
