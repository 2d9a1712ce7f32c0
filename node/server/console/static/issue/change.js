// The Change screen: the form, and beside it the sentence that the country will get.

import { $, button, download, fill, h, notice, sign } from "../lib/dom.js";
import { field, firstButton } from "../lib/parts.js";
import { t } from "../lib/text.js";
import { parseTime, toCSV } from "./csv.js";
import { ask, declare, draftFor, persist, preview, profile } from "./requests.js";
import { crumb, go } from "./screen.js";
import {
  attempt,
  confirmation,
  nothingSentYet,
  ownSignature,
  reasonField,
  speaker,
  statement,
  unknownOutcome,
} from "./statement.js";
import { overtaken, reasonFault, sentence, statuses, statusOf, verbOf } from "./words.js";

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
    const remarks = result.warnings?.map((text) => notice("open", text));
    if (change.approval) {
      go("approval", result.id, [credential]);
    } else {
      go("progress", result.position, {
        credential,
        event,
        index: result.first,
        overruled: result.overruled?.length,
        remarks,
      });
    }
  }

  const cancel = button(t("不改变", "Change nothing"), () => go("credential", credential.query));
  const pledge = t("我已核对证照和要作的改变", "I have checked the credential and the change");
  const ending = profile.operated ? confirmation({ pledge, action }, cancel) : h("div");
  const says = h("div", { "aria-live": "polite" });

  function update() {
    const { event, fault } = draft();
    const verb = verbOf(event);
    form.elements.successor.parentElement.hidden = event.status !== "superseded";
    fill(
      says,
      speaker(),
      fault ? notice("no", fault) : statement(sentence(event, credential.label)),
      effect(event, needsApproval(event))
    );
    if (!profile.operated) {
      fill(ending, credential.ranges ? ownSignature(commandFor(event)) : fileEnding(draft(), credential, cancel));
    }

    $(".final", ending)?.replaceChildren(
      needsApproval(event)
        ? t(`提请复核${verb}`, `Ask for approval: ${verb}`)
        : t(`向全国声明${verb}`, `Say nationwide: ${verb}`)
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
    const { events, revision } = await draftFor(credential.query, event);
    if (revision !== credential.revision) {
      return { fault: overtaken };
    }

    // Two officers who decide on the same history share this key, so the log takes only one change.
    change = { events, key: revision };
  }

  const previews = await preview(change.events);
  const fault = previews.map((previewed) => objectionTo(event, previewed)).find(Boolean);
  return { ...change, fault, approval: previews.some((previewed) => previewed.approval) };
}

function commandFor({ status, corrects }) {
  if (corrects) {
    return `reinstate FILE --corrects ${corrects.position}/${corrects.index}`;
  }

  return { valid: "reinstate FILE", suspended: "suspend FILE" }[status] ?? `revoke FILE --status ${status}`;
}

function changeForm({ status: before, ranges }, chosen) {
  const choice = (name) =>
    h(
      "div.choice",
      h("input", { type: "radio", name: "status", id: name, value: name, checked: name === chosen }),
      h("label", { for: name }, statuses[name].verb),
      h("span", statuses[name].hint ?? t("证照可以继续使用", "It can be used again"))
    );
  // A successor is named by its identifier, which a file with ranges lacks.
  const all = ["valid", "suspended", "revoked", "cancelled", "rescinded", ...(ranges ? [] : ["superseded"])];
  const choices = all.filter((name) => name !== before);
  return h(
    "form",
    { autocomplete: "off", onsubmit: (event) => event.preventDefault() },
    h("fieldset.field", h("legend", t("改为", "Change")), choices.map(choice)),
    field(t("新证照的标识", "Identifier of the successor"), h("input", { id: "successor", type: "text" })),
    reasonField(),
    field(
      t("生效时间", "Effective from"),
      h("input", { id: "effective", type: "text", value: t("立即", "now") }),
      t("“立即”，或过去的时间，如 2026-01-31 08:00", "“now”, or a past time such as 2026-01-31 08:00")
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

  const successor = event.status === "superseded" && elements.successor.value.normalize("NFKC").replace(/\s/g, "");
  if (successor === "") {
    return { event, fault: t("请填写新证照的标识。", "Enter the identifier of the successor.") };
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
    `Another statement prevails, so it would stay “${state}”. Go back and read the history.`
  );
}

function effect(event, approval) {
  const status = statusOf(event.status);
  return [
    h(
      "p.lead",
      approval
        ? t(
            "另一位经办人复核后，各省核验这个证照都会显示：",
            "After a second officer approves, a check in any province shows:"
          )
        : t("各省收到后，核验这个证照都会显示：", "Once a province has it, a check there shows:")
    ),
    h(
      "p.shown.lead",
      sign(status.sign),
      " ",
      h("b", status.shown ? t("无效", "Invalid") : status.state),
      "　",
      status.shown ?? t("前提是未过期，也没有其他问题", "unless it has expired or has another fault")
    ),
  ];
}

// Only NDJSON can express a correction or a successor.
function fileEnding(draft, credential, cancel) {
  const linked = draft.event.corrects || draft.event.status === "superseded";
  const [file, messages] = [linked ? "status.ndjson" : "status.csv", h("div")];
  const save = () =>
    attempt(messages, async (report) => {
      const { event: drafted, fault } = await withSuccessor(draft);
      const [event, columns] = [
        named(drafted, credential),
        [...Object.keys(nameOf(credential)), "status", "reason", "effective"],
      ];
      if (fault) {
        return report(notice("no", fault));
      }

      if (linked) {
        download(file, "application/x-ndjson", `${JSON.stringify(event)}\n`);
      } else {
        download(file, "text/csv", toCSV([columns, columns.map((name) => event[name])]));
      }

      report();
    });

  return h(
    "div",
    ownSignature(`sync ${file}`),
    messages,
    h("div.buttons", firstButton(t(`下载 ${file}`, `Download ${file}`), save), cancel)
  );
}
