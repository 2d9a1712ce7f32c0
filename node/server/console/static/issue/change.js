// The Change screen: the form, and beside it the sentence that the country will get.

import { toCSV } from "../lib/csv.js";
import { $, button, download, fill, h, notice, sign } from "../lib/dom.js";
import { field, firstButton } from "../lib/parts.js";
import { t } from "../lib/text.js";
import { parseTime } from "./csv.js";
import { formatRanges } from "./ledger.js";
import { ask, declare, draftFor, persist, preview, profile } from "./requests.js";
import { crumb, replace } from "./screen.js";
import {
  confirmation,
  nothingSentYet,
  ownSignature,
  reachNotice,
  reasonField,
  speaker,
  statement,
  unknownOutcome,
} from "./statement.js";
import { reasonFault, sentence, statuses, statusOf, verbOf, withdrawCopy } from "./words.js";

/**
 * Shows the form for a credential of the Credential screen, with a status chosen. A final status in
 * force makes it a correction.
 */
export function changeScreen({ page, show }, credential, chosen) {
  const corrects = statusOf(credential.status).final ? credential.current.position : undefined;
  const form = changeForm(credential, chosen);
  const draft = () => readForm(form, { subject: credential.subject, corrects });
  const needsApproval = (event) =>
    profile.operated && profile.secondOfficer && Boolean(corrects || statusOf(event.status).final);

  async function action(report) {
    const { event, fault } = await withSuccessor(draft());
    const retrying = () => report(nothingSentYet());
    const change = fault ? { fault } : await persist(() => prepare(event, credential), retrying);
    if (change.fault) {
      return report(notice("no", t("没有发出。", "Nothing was sent. "), change.fault));
    }

    const result = await persist(() => declare(change), () => report(unknownOutcome()));
    if (change.approval) {
      replace("approval", result.id, [credential]);
    } else {
      replace("progress", result.position, {
        credential,
        event,
        index: result.first,
        overruled: result.overruled?.length,
        warnings: result.warnings,
      });
    }
  }

  const cancel = button(t("不改变", "Leave unchanged"), () => replace("credential", credential.query));
  const pledge = t("我已核对证照和要作的改变", "I have checked the credential and the change");
  const ending = profile.operated ? confirmation({ pledge, action }, cancel) : h("div");
  const says = h("div", { "aria-live": "polite" });

  function update() {
    const { event, fault } = draft();
    const verb = verbOf(event);
    form.elements.successor?.parentElement.toggleAttribute("hidden", event.status !== "superseded");
    fill(
      says,
      speaker(),
      fault ? notice("no", fault) : statement(sentence(event, credential.label)),
      credential.verdict && effect(event, credential, needsApproval(event)),
      reachNotice([credential], event)
    );
    if (!profile.operated) {
      fill(ending, commandEnding(draft(), credential, cancel));
    }

    $(".final", ending)?.replaceChildren(
      needsApproval(event)
        ? t(`提请复核${verb}`, `Request approval: ${verb}`)
        : t(`向全国声明${verb}`, `Publish nationwide: ${verb}`)
    );
  }

  form.addEventListener("input", update);
  update();
  page.classList.add("narrow");
  show(
    crumb(credential),
    h(
      "h1",
      { tabindex: -1 },
      corrects ? t("更正证照状态", "Correct the status") : t("改变证照状态", "Change the status")
    ),
    h("div.two", form, h("section.says", says, ending))
  );
}

// An event with the licence's identifier also reaches its lower versions.
const nameOf = ({ identifier, subject }) => (identifier ? { identifier } : { subject });

const named = (event, credential) => ({ ...event, subject: undefined, ...nameOf(credential) });

// Returns the argument of declare, with a fault if it must not be sent.
async function prepare(event, credential) {
  let change = { events: [named(event, credential)], revision: credential.revision };
  if (credential.ranges) {
    const { events } = await draftFor(credential, event);

    // Two officers who decide on the same history share this key, so the log takes only one change.
    change = { events, key: credential.revision };
  }

  const previews = await preview(change.events);
  const fault = previews.map((previewed) => objectionTo(event, previewed)).find(Boolean);
  return { ...change, fault, approval: previews.some((previewed) => previewed.approval) };
}

function changeForm({ status: before, ranges }, chosen) {
  const words = ranges ? { ...statuses, superseded: withdrawCopy } : statuses;
  const choice = (name) =>
    h(
      "div.choice",
      h("input", { type: "radio", name: "status", id: name, value: name, checked: name === chosen }),
      h("label", { for: name }, words[name].verb),
      h("span", words[name].hint ?? t("证照可以继续使用", "The credential can be used again"))
    );
  const all = ["valid", "suspended", "revoked", "cancelled", "rescinded", "superseded"];
  const choices = all.filter((name) => name !== before);
  return h(
    "form",
    { autocomplete: "off", onsubmit: (event) => event.preventDefault() },
    h("fieldset.field", h("legend", t("改为", "Change")), choices.map(choice)),
    !ranges && field(t("新证照的标识", "Identifier of the new credential"), h("input", { id: "successor", type: "text" })),
    reasonField(),
    field(
      t("生效时间", "Effective from"),
      h("input", { id: "effective", type: "text", value: t("立即", "now") }),
      t("“立即”，或过去的时间，如 2026-01-31 08:00", "Enter “now” or a time in the past, such as 2026-01-31 08:00")
    )
  );
}

// Returns the event, and a fault if it must not be sent.
function readForm({ elements }, base) {
  const [reason, time] = [elements.reason.value.trim(), elements.effective.value.normalize("NFKC").trim()];
  const event = { ...base, status: elements.status.value, reason: reason || undefined };
  const why = reasonFault(reason);
  if (why) {
    return { event, fault: t(`原因${why}，请改写。`, `Rewrite the reason. ${why}.`) };
  }

  const successor = event.status === "superseded" && elements.successor?.value.normalize("NFKC").replace(/\s/g, "");
  if (successor === "") {
    return { event, fault: t("请填写新证照的标识。", "Enter the identifier of the new credential.") };
  }

  if (["", "立即", "now"].includes(time)) {
    return { event, successor };
  }

  event.effective = parseTime(`${time.replace(" ", "T")}:00`);
  const past = event.effective && new Date(event.effective) <= Date.now();
  return {
    event,
    successor,
    fault: !past && t("生效时间应是“立即”或过去的时间。", "The effective time must be “now” or in the past."),
  };
}

// Links the event to its successor. Only the node can derive a subject from an identifier.
async function withSuccessor({ event, fault, successor }) {
  if (fault || !successor) {
    return { event, fault };
  }

  const [{ province }, { subject }] = await Promise.all([
    ask("node"),
    ask("credentials/history", { identifier: successor }),
  ]);
  return { event: { ...event, successor: { province, subject } } };
}

function objectionTo(event, { fault, status }) {
  if (fault || status === event.status) {
    return fault;
  }

  if (event.corrects && statusOf(status).final) {
    return ""; // Several final events are corrected one by one.
  }

  const { state } = statusOf(status);
  return t(
    `另一条声明优先，证照仍会是“${state}”。请返回查看状态记录。`,
    `Another statement takes precedence, so the status would remain “${state}”. Go back and review the history.`
  );
}

function effect(event, credential, approval) {
  if (event.status === "valid" && credential.ranges && !credential.terms) {
    return h("p.lead", t("这份文件还须确认签发，核验才会显示有效。", "The file will not be valid until it is affirmed."));
  }

  const status = statusOf(event.status);
  const what = credential.query.file ? t("这份文件", "this file") : t("这个证照", "this credential");
  return [
    h(
      "p.lead",
      approval
        ? t(
            `另一位经办人复核后，各省核验${what}都会显示：`,
            `After a second officer approves the change, checking ${what} in any province will show:`
          )
        : t(`各省收到后，核验${what}都会显示：`, `Once a province receives the change, checking ${what} there will show:`)
    ),
    h(
      "p.shown.lead",
      sign(status.sign),
      " ",
      h("b", status.shown ? t("无效", "Invalid") : status.state),
      "　",
      status.shown ?? t("前提是未过期，也没有其他问题", "unless it has expired or fails another check")
    ),
  ];
}

// Returns the arguments that name a credential in a command.
function commandTarget({ query }) {
  if (query.ranges) {
    return `--digest "${formatRanges(query.ranges)}"`;
  }

  return query.identifier ?? "FILE";
}

// Quotes text for sh, PowerShell and cmd alike. They escape differently, so the characters that are
// special inside quotes become their full-width forms. PowerShell also ends a string at a curly quote.
function quoteArgument(text) {
  const toFullWidth = (character) => String.fromCharCode(character.charCodeAt(0) + 0xfee0);
  return `"${text.replace(/[“”„]/g, '"').replace(/["$`\\!%]/g, toFullWidth)}"`;
}

// Returns the command that makes a change. It cannot name a successor.
function changeCommand({ status, corrects, reason, effective }, credential) {
  const verb = { valid: "reinstate", suspended: "suspend" }[status] ?? "revoke";
  const words = [
    verb,
    commandTarget(credential),
    verb === "revoke" && `--status ${status}`,
    corrects && `--corrects ${corrects.position}/${corrects.index}`,
    effective && `--effective ${effective}`,
    reason && `--reason ${quoteArgument(reason)}`,
  ];
  return words.filter(Boolean).join(" ");
}

// Creates the commands for an authority that signs for itself. A table cannot reinstate, correct or
// name a file, but only a table can name a successor.
function commandEnding(draft, credential, cancel) {
  const { event, successor, fault } = draft;
  if (fault) {
    return h("div.buttons", cancel);
  }

  const needsCommand = event.status === "valid" || event.corrects || credential.ranges;
  const needsTable = successor || !needsCommand;
  const file = "status.csv";
  const commands = [needsCommand && changeCommand(event, credential), needsTable && `import ${file}`];
  const save = () => download(file, "text/csv", importTable(draft, credential));
  return [
    ownSignature(...commands.filter(Boolean)),
    needsCommand &&
      credential.query.credential &&
      h("p.muted", t("FILE 是存有证照码的文本文件。", "FILE is a text file that contains the credential's code.")),
    h("div.buttons", needsTable && firstButton(t(`下载 ${file}`, `Download ${file}`), save), cancel),
  ];
}

// Returns the table of one change for `hutong issuer import`.
function importTable({ event: { status, reason, effective }, successor }, { identifier, subject }) {
  const name = identifier ? { identifier } : { kind: "credential", subject };
  const row = { ...name, status, reason, effective, successor: successor || "" };
  return toCSV([Object.keys(row), Object.values(row)]);
}
