// The Files screen: a list of files with their verdicts, one confirmation, and a result for each.
//
// A row has a query, and credential or else error from its latest look-up. filechange.js adds its
// outcome.

import { $, button, fill, h, notice, sign } from "../lib/dom.js";
import { field, table } from "../lib/parts.js";
import { date, t } from "../lib/text.js";
import { faceOf, findings, textOf, typeOf } from "../lib/verdict.js";
import { changeFiles } from "./filechange.js";
import { hasStatus, lookUp, withProgress } from "./lookup.js";
import { profile } from "./requests.js";
import { crumb, go, state } from "./screen.js";
import { confirmation, ownSignature, reasonField, speaker, statement, vouching } from "./statement.js";
import { affirm, count, explain, reasonFault, statuses } from "./words.js";

// The changes, by their commands.
const changes = {
  affirm: { verb: affirm, event: { kind: "affirmation", status: "valid" } },
  suspend: { verb: statuses.suspended.verb, event: { status: "suspended" } },
  revoke: { verb: statuses.revoked.verb, event: { status: "revoked" } },
};

const filesIn = (rows) =>
  t(`${count(rows.length)} 份文件`, rows.length === 1 ? "1 file" : `${count(rows.length)} files`);

/** Shows the files of an array of queries, and offers to change them all. */
export async function filesScreen(view, queries) {
  if (queries.length === 0) {
    return view.show(crumb(), state("unread", t("文件夹是空的", "The folder is empty")));
  }

  const rows = queries.map((query) => ({ query })).sort((a, b) => a.query.path.localeCompare(b.query.path));
  await check(view, rows);
  if (view.signal.aborted) {
    return;
  }

  const form = changeForm();
  const list = h("div");
  const says = h("section.says");
  const update = () => {
    const { event } = changes[form.elements.change.value];
    form.elements.expires.parentElement.hidden = !event.kind;
    form.elements.reason.parentElement.hidden = Boolean(event.kind);
    for (const row of rows) {
      row.refusal = refusalOf(row, event);
    }

    fill(list, fileList(rows, t("将如何办理", "What will be done"), (row) => plannedCell(row, form)));
  };

  form.addEventListener("input", ({ target }) => {
    if (target.type === "radio") {
      update();
    }

    fill(says, offer(view, rows, form));
  });

  update();
  fill(says, offer(view, rows, form));
  const title = t(`${filesIn(rows)}，请核对后办理`, `${filesIn(rows)} to review`);
  const again = rows.some((row) => row.error) && checkAgain(rows);
  view.show(crumb(), state("paper", title, null, again), list, h("div.two", form, says));
}

const checkAgain = (rows) => button(t("重新核验", "Check again"), () => go("files", rows.map((row) => row.query)));

function check({ show, signal }, rows) {
  const title = t(`正在核验 ${filesIn(rows)}…`, `Checking ${filesIn(rows)}…`);
  return withProgress(rows, { title, report: show, signal }, async (row) => {
    try {
      row.credential = await lookUp(row.query);
      row.query = row.credential.query;
      row.error = null;
    } catch (error) {
      row.credential = null;
      row.error = explain(error);
    }
  });
}

// Returns why the node will not draft an event for a row, or nothing.
function refusalOf({ credential, error }, event) {
  if (error) {
    return error;
  }

  if (!credential.subject) {
    return credential.refusal ?? textOf(credential.verdict.reasons[0]);
  }

  return event.kind && credential.refusal;
}

function changeForm() {
  const choice = ([name, { verb }]) =>
    h(
      "div.choice",
      h("input", { type: "radio", name: "change", id: name, value: name, checked: name === "affirm" }),
      h("label", { for: name }, verb)
    );
  return h(
    "form",
    { autocomplete: "off", onsubmit: (event) => event.preventDefault() },
    h("fieldset.field", h("legend", t("办理", "Change")), Object.entries(changes).map(choice)),
    field(
      t("有效期至", "Last day of validity"),
      h("input", { id: "expires", type: "text" }),
      t(
        "如 2031-11-22，或“长期”。系统不读文件上印的日期。不填则沿用已确认的期限，首次确认为长期。",
        "Such as 2031-11-22, or “never”. Dates on the pages are not read. If empty, an affirmed file keeps its end, and a new one has none."
      )
    ),
    reasonField()
  );
}

// Returns the event for all files and a line about it, or a fault.
function readForm({ elements }) {
  const { event } = changes[elements.change.value];
  if (!event.kind) {
    const reason = elements.reason.value.trim() || undefined;
    const line = reason && t(`原因：${reason}。`, `Reason: ${reason}.`);
    const why = reasonFault(reason ?? "");
    return { event: { ...event, reason }, line, fault: why && t(`原因${why}，请改写。`, `Rewrite the reason. ${why}.`) };
  }

  const expires = elements.expires.value.normalize("NFKC").trim();
  if (!expires) {
    return { event, line: t("长期有效，此前确认过期限的除外。", "No end, unless one was affirmed before.") };
  }

  if (["长期", "never"].includes(expires)) {
    return { event: { ...event, expires: "长期" }, line: t("长期有效。", "Valid without an end.") };
  }

  if (!/^\d{4}-\d\d-\d\d$/.test(expires)) {
    return { fault: t("有效期请写成 2031-11-22，或“长期”。", "Write the last day like 2031-11-22, or “never”.") };
  }

  // Date turns 30 February into a day in March. Days end in Beijing time, as on the node.
  const end = new Date(`${expires}T23:59:59+08:00`);
  const dayExists = end.toJSON()?.startsWith(expires);
  if (!dayExists) {
    return { fault: t(`没有 ${expires} 这一天。`, `There is no such day as ${expires}.`) };
  }

  if (end < Date.now()) {
    const line = t(`已于 ${expires} 到期，窗口将显示“无效”。`, `Ended on ${expires}, so counters will get “Invalid”.`);
    return { event: { ...event, expires }, line };
  }

  return { event: { ...event, expires }, line: t(`有效期至 ${expires}。`, `Valid until ${expires}.`) };
}

// Creates the content of the box: the statement and its confirmation, or why there is none.
function offer(view, rows, form) {
  const { event, line, fault } = readForm(form);
  const chosen = rows.filter((row) => !row.refusal);
  if (fault || chosen.length === 0) {
    return notice("open", fault || t("没有可以这样办理的文件。", "This cannot be done with any of the files."));
  }

  const command = form.elements.change.value;
  const { verb } = changes[command];
  const what = chosen.length === 1 ? chosen[0].credential.label : filesIn(chosen);
  const identified = event.kind ? chosen.filter((row) => !row.credential.ranges) : [];
  const lines = [
    t(`${verb}：${what}。`, `${verb}: ${what}.`),
    identified.length < chosen.length && line,
    identified.length > 0 &&
      t(
        `有证照标识的 ${filesIn(identified)}期限不变，并取代其旧版本。`,
        `Files with an identifier (${count(identified.length)}) keep their own dates, and supersede their lower versions.`
      ),
  ];
  const pledge = event.kind
    ? t("文件取自本机关自己的档案", "Every file comes from our own archive")
    : t("我已核对以上文件", "I have checked the list of files");
  const action = async (report) => {
    await changeFiles(chosen, event, { report, signal: view.signal });
    await check(view, chosen);
    if (!view.signal.aborted) {
      showResults(view, rows, event);
    }
  };

  return [
    speaker(),
    statement(lines.filter(Boolean)),
    event.kind && vouching(),
    sharedWarning(chosen.filter((row) => row.credential.unattributed)),
    profile.operated
      ? confirmation({ pledge, text: t(`向全国声明${verb}`, `Say nationwide: ${verb}`), action })
      : ownSignature(`${command} FILE…${event.expires ? ` --expires ${event.expires}` : ""}`),
  ];
}

const sharedWarning = (rows) =>
  rows.length > 0 &&
  notice(
    "no",
    t(
      `其中 ${filesIn(rows)}的签章证书由多个机关共用，系统无法判断是不是本机关签发的。`,
      `Several authorities share the certificate of ${filesIn(rows)}. The system cannot tell whether you are the issuer.`
    )
  );

// A cell says what happens to a row: { kind, content }, where kind is that of a sign.
const refusedCell = (why) => ({ kind: "no", content: [h("b", t("不办理：", "Left out: ")), why] });

function plannedCell({ refusal, credential }, { elements }) {
  if (refusal) {
    return refusedCell(refusal);
  }

  const { verb } = changes[elements.change.value];
  return credential.unattributed
    ? { kind: "open", content: verb + t("（共用证书，签发机关不明）", " (shared certificate; issuer not known)") }
    : { kind: "paper", content: verb };
}

function resultCell({ refusal, outcome, credential }, event, rows) {
  if (refusal || outcome.refusal) {
    return refusedCell(refusal || outcome.refusal);
  }

  if (outcome.proposal) {
    const open = () => go("approval", outcome.proposal, rows.map((row) => row.credential).filter(Boolean));
    return { kind: "open", content: link(t("等待复核，还没有声明", "Awaiting approval; nothing was said yet"), open) };
  }

  const done = outcome.unchanged ? t("此前已办理，没有改变", "Done before; nothing changed") : t("已记录", "Recorded");
  if (credential && hasStatus(credential, event.status)) {
    return { kind: "ok", content: done };
  }

  const but = credential
    ? t("，但核验结果不同", ", but the verdict differs")
    : t("，但还不知道核验结果", ", but the verdict is not known");
  return { kind: "open", content: done + but };
}

function showResults({ show, page }, rows, event) {
  const cellOf = (row) => resultCell(row, event, rows);
  const done = rows.filter((row) => cellOf(row).kind === "ok").length;
  const title = t(`${filesIn(rows)}，${count(done)} 份已在本省生效`, `${filesIn(rows)}; in force here for ${count(done)}`);
  const position = rows.reduce((last, row) => Math.max(last, row.outcome?.position ?? -1), -1);
  const warnings = new Set(rows.flatMap((row) => row.outcome?.warnings ?? []));
  show(
    crumb(),
    state(
      done === rows.length ? "ok" : "open",
      title,
      done < rows.length && t("其余的列在最前，并写明了原因。", "The others come first, each with its reason."),
      position >= 0 && button(t("各省接收情况", "Other provinces"), () => go("progress", position)),
      checkAgain(rows)
    ),
    [...warnings].map((text) => notice("open", text)),
    fileList(rows, t("办理结果", "Result"), cellOf)
  );
  $(".files", page).classList.add("whole");
}

const link = (text, onclick) => h("button.link", { type: "button", onclick }, text);

function verdictCell(credential) {
  if (!credential) {
    return [sign("unread"), " ", h("b", t("还没有核验", "Not checked yet"))];
  }

  const { verdict } = credential;
  const { kind, word } = faceOf(verdict);
  const [reason] = findings(verdict);
  const expires = verdict.credential?.expires;
  const note = reason ? textOf(reason) : expires && t("有效期至 ", "until ") + date(expires);
  return [sign(kind), " ", h("b", word), " ", h("span.muted", note)];
}

// Lists first what needs a person.
function fileList(rows, lastHead, cellOf) {
  const order = ["no", "open", "paper", "ok"];
  const sorted = rows.map((row) => ({ ...row, ...cellOf(row) }));
  sorted.sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind));
  const cells = ({ query, credential, kind, content }) => [
    [
      link(query.path, () => go("credential", query)),
      credential?.subject && h("span.muted", " ", typeOf(credential.verdict), " ", credential.holder),
    ],
    verdictCell(credential),
    [sign(kind), " ", content],
  ];
  const heads = [t("文件", "File"), t("窗口现在核验的结果", "What a counter gets now"), lastHead];
  return h("section.sheet.files", { "aria-label": t("文件清单", "The files") }, table(heads, sorted.map(cells)));
}
