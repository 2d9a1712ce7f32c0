// The Change screen: a form, and next to it the statement that will be published.

import { field, primaryButton } from "../lib/components.js";
import { toCSV } from "../lib/csv.js";
import { $, button, download, fill, h, notice, statusIcon } from "../lib/dom.js";
import { parseBeijingTime, t } from "../lib/text.js";
import {
  statementLines,
  statuses,
  statusInfo,
  verbOf,
  withdrawCopyLabels,
} from "./labels.js";
import { formatRanges } from "./ledger.js";
import { callAPI, draftEvents, previewEvents, profile, retryUntilSettled, submitEvents } from "./requests.js";
import { breadcrumb, replaceScreen } from "./screen.js";
import {
  confirmationForm,
  notSentNotice,
  reasonField,
  renderStatement,
  scopeNotice,
  signingInstructions,
  statementIntro,
  unknownOutcomeNotice,
} from "./statement.js";

/**
 * Shows the form for a credential, with initialStatus selected. If the credential already has a
 * final status, the change is a correction.
 */
export function changeScreen({ page, show }, credential, initialStatus) {
  const corrects = statusInfo(credential.status).final ? credential.currentEvent.position : undefined;
  const form = changeForm(credential, initialStatus);
  const readDraft = () => readForm(form, { subject: credential.subject, corrects });
  const needsApproval = (event) =>
    profile.operated && profile.secondOfficer && Boolean(corrects || statusInfo(event.status).final);

  async function submitChange(report) {
    const { event, fault } = await withSuccessor(readDraft());
    const reportRetry = () => report(notSentNotice());
    const change = fault ? { fault } : await retryUntilSettled(() => prepareChange(event, credential), reportRetry);
    if (change.fault) {
      return report(notice("no", t("未提交。", "Nothing was sent. "), change.fault));
    }

    const result = await retryUntilSettled(() => submitEvents(change), () => report(unknownOutcomeNotice()));
    if (change.approval) {
      replaceScreen("approval", result.id, [credential]);
    } else {
      replaceScreen("progress", result.position, {
        credential,
        event,
        index: result.first,
        overruled: result.overruled?.length,
        warnings: result.warnings,
      });
    }
  }

  const cancelButton = button(t("暂不变更", "Leave unchanged"), () => replaceScreen("credential", credential.query));
  const checkboxLabel = t("我已核对证照和变更内容", "I have checked the credential and the change");
  const footer = profile.operated ? confirmationForm({ checkboxLabel, action: submitChange }, cancelButton) : h("div");
  const statementPreview = h("div", { "aria-live": "polite" });

  function update() {
    const { event, fault } = readDraft();
    const verb = verbOf(event);
    form.elements.successor?.parentElement.toggleAttribute("hidden", event.status !== "superseded");
    fill(
      statementPreview,
      statementIntro(),
      fault ? notice("no", fault) : renderStatement(statementLines(event, credential.label)),
      credential.verdict && renderEffect(event, credential, needsApproval(event)),
      scopeNotice([credential], event)
    );
    if (!profile.operated) {
      fill(footer, commandFooter(readDraft(), credential, cancelButton));
    }

    $(".destructive", footer)?.replaceChildren(
      needsApproval(event)
        ? t(`提请复核：${verb}`, `Request approval: ${verb}`)
        : t(`向全国发布：${verb}`, `Publish nationwide: ${verb}`)
    );
  }

  form.addEventListener("input", update);
  update();
  page.classList.add("narrow");
  show(
    breadcrumb(credential),
    h(
      "h1",
      { tabindex: -1 },
      corrects ? t("更正证照状态", "Correct the status") : t("变更证照状态", "Change the status")
    ),
    h("div.two", form, h("section.says", statementPreview, footer))
  );
}

// An event with the licence's identifier also applies to its earlier versions.
const eventTargetOf = ({ identifier, subject }) => (identifier ? { identifier } : { subject });

const withEventTarget = (event, credential) => ({ ...event, subject: undefined, ...eventTargetOf(credential) });

// Returns the argument for submitEvents. Its fault property is set if the change must not be sent.
async function prepareChange(event, credential) {
  let change = { events: [withEventTarget(event, credential)], revision: credential.revision };
  if (credential.ranges) {
    const { events } = await draftEvents(credential, event);

    // Two officers who decide on the same history share this key, so the log accepts only one
    // change.
    change = { events, key: credential.revision };
  }

  const previews = await previewEvents(change.events);
  const fault = previews.map((preview) => validatePreview(event, preview)).find(Boolean);
  return { ...change, fault, approval: previews.some((preview) => preview.approval) };
}

function changeForm({ status: currentStatus, ranges }, initialStatus) {
  const statusLabels = ranges ? { ...statuses, superseded: withdrawCopyLabels } : statuses;
  const renderChoice = (name) =>
    h(
      "div.choice",
      h("input", { type: "radio", name: "status", id: name, value: name, checked: name === initialStatus }),
      h("label", { for: name }, statusLabels[name].verb),
      h("span", statusLabels[name].hint ?? t("证照可以继续使用", "The credential can be used again"))
    );
  const allStatuses = ["valid", "suspended", "revoked", "cancelled", "rescinded", "superseded"];
  const choices = allStatuses.filter((name) => name !== currentStatus);
  return h(
    "form",
    { autocomplete: "off", onsubmit: (event) => event.preventDefault() },
    h("fieldset.field", h("legend", t("变更为", "Change")), choices.map(renderChoice)),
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
function readForm({ elements }, baseEvent) {
  const [reason, time] = [elements.reason.value, elements.effective.value.normalize("NFKC").trim()];
  const event = { ...baseEvent, status: elements.status.value, reason: reason || undefined };
  const successor = event.status === "superseded" && elements.successor?.value.normalize("NFKC").replace(/\s/g, "");
  if (successor === "") {
    return { event, fault: t("请填写新证照的标识。", "Enter the identifier of the new credential.") };
  }

  if (["", "立即", "now"].includes(time)) {
    return { event, successor };
  }

  event.effective = parseBeijingTime(time);
  const isInPast = event.effective && new Date(event.effective) <= Date.now();
  return {
    event,
    successor,
    fault: !isInPast && t("生效时间应是“立即”或过去的时间。", "The effective time must be “now” or in the past."),
  };
}

// Links the event to its successor. Only the node can derive a subject from an identifier.
async function withSuccessor({ event, fault, successor }) {
  if (fault || !successor) {
    return { event, fault };
  }

  const [{ province }, { subject }] = await Promise.all([
    callAPI("node"),
    callAPI("credentials/history", { identifier: successor }),
  ]);
  return { event: { ...event, successor: { province, subject } } };
}

function validatePreview(event, { fault, status }) {
  if (fault || status === event.status) {
    return fault;
  }

  if (event.corrects && statusInfo(status).final) {
    return ""; // Several final events are corrected one by one.
  }

  const { state } = statusInfo(status);
  return t(
    `已有其他声明优先适用，证照状态仍为“${state}”。请返回查看状态记录。`,
    `Another statement takes precedence, so the status would remain “${state}”. Go back and review the history.`
  );
}

function renderEffect(event, credential, needsApproval) {
  if (event.status === "valid" && credential.ranges && !credential.terms) {
    return h("p.lead", t("这份文件须经确认签发，才能通过核验。", "The file will not be valid until it is affirmed."));
  }

  const status = statusInfo(event.status);
  const subjectText = credential.query.file ? t("这份文件", "this file") : t("该证照", "this credential");
  return [
    h(
      "p.lead",
      needsApproval
        ? t(
            `另一位经办人复核后，各省核验${subjectText}都会显示：`,
            `After a second officer approves the change, checking ${subjectText} in any province will show:`
          )
        : t(
          `各省收到后，核验${subjectText}都会显示：`,
          `Once a province receives the change, checking ${subjectText} there will show:`
        )
    ),
    h(
      "p.shown.lead",
      statusIcon(status.icon),
      " ",
      h("b", status.verdictReason ? t("无效", "Invalid") : status.state),
      "　",
      status.verdictReason ?? t("前提是未过期，也没有其他问题", "unless it has expired or fails another check")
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

// Returns the command that makes a change. It cannot name a successor.
function changeCommand({ status, corrects, reason, effective }, credential) {
  const verb = { valid: "reinstate", suspended: "suspend" }[status] ?? "revoke";
  const args = [
    verb,
    commandTarget(credential),
    verb === "revoke" && `--status ${status}`,
    corrects && `--corrects ${corrects.position}/${corrects.index}`,
    effective && `--effective ${effective}`,
    reason && `--reason ${reason}`,
  ];
  return args.filter(Boolean).join(" ");
}

// Creates the commands for an authority that signs for itself. A table cannot reinstate, correct or
// name a file, but only a table can name a successor.
function commandFooter(draft, credential, cancelButton) {
  const { event, successor, fault } = draft;
  if (fault) {
    return h("div.buttons", cancelButton);
  }

  const needsCommand = event.status === "valid" || event.corrects || credential.ranges;
  const needsTable = successor || !needsCommand;
  const file = "status.csv";
  const commands = [needsCommand && changeCommand(event, credential), needsTable && `import ${file}`];
  const downloadTable = () => download(file, "text/csv", buildImportCSV(draft, credential));
  return [
    signingInstructions(...commands.filter(Boolean)),
    needsCommand &&
      credential.query.credential &&
      h("p.muted", t("FILE 是存有证照码的文本文件。", "FILE is a text file that contains the credential's code.")),
    h("div.buttons", needsTable && primaryButton(t(`下载 ${file}`, `Download ${file}`), downloadTable), cancelButton),
  ];
}

// Returns the table of one change for `hutong issuer import`.
function buildImportCSV({ event: { status, reason, effective }, successor }, { identifier, subject }) {
  const name = identifier ? { identifier } : { kind: "credential", subject };
  const row = { ...name, status, reason, effective, successor: successor || "" };
  return toCSV([Object.keys(row), Object.values(row)]);
}
