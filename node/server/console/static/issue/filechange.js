// Makes one change to many files. The node drafts each file's events, and the page sends them in
// as few requests as it can, so that a second officer approves them together.

import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { explainError, formatCount } from "./labels.js";
import { forEachWithProgress } from "./lookup.js";
import { draftEvents, previewEvents, retryUntilSettled, submitEvents } from "./requests.js";
import { notSentNotice, unknownOutcomeNotice } from "./statement.js";

// Leaves room in a batch for long reasons and for implied events.
const maxEventsPerBatch = 500;

const conflictOutcome = {
  conflict: true,
  refusal: t(
    "冲突：列出清单后，这份文件有了新的状态记录。请核对后再办理。",
    "Conflict: the file's status or date changed after it was listed. Review it first."
  ),
};

const dateMismatchOutcome = {
  refusal: t("同一份文件的多个副本填写了不同的有效期。", "Copies of the same file were given different dates."),
};

// Returns the subjects of the files that are listed more than once, with different dates.
function ambiguousSubjects(items) {
  const subjectOf = ({ row }) => row.credential.subject;
  const lastDates = new Map(items.map((item) => [subjectOf(item), item.expires]));
  return new Set(items.filter((item) => item.expires !== lastDates.get(subjectOf(item))).map(subjectOf));
}

/**
 * Publishes event for the file of each item, which is { row, expires }. It sets the row's outcome
 * to one of { refusal, conflict }, { unchanged }, { proposal, warnings } and { position, warnings
 * }. While the node is unreachable it keeps trying, and says so through report.
 */
export async function changeFiles(items, event, { report, signal }) {
  const rows = items.map((item) => item.row);
  const ambiguous = ambiguousSubjects(items);
  const drafts = new Map(); // by row
  const title = t("正在准备，尚未提交…", "Preparing; nothing has been sent yet…");
  const connectionNotice = h("div");
  const reportProgress = (...elements) => report(elements, connectionNotice);
  await forEachWithProgress(items, { title, report: reportProgress, signal }, async ({ row, expires }) => {
    if (ambiguous.has(row.credential.subject)) {
      row.outcome = dateMismatchOutcome;
      return;
    }

    try {
      const requestDraft = () => draftEvents(row.credential, { ...event, expires });
      const draft = await retryUntilSettled(requestDraft, () => connectionNotice.replaceChildren(notSentNotice()));
      connectionNotice.replaceChildren();
      if (draft.events.length === 0) {
        row.outcome = { unchanged: true };
      } else {
        drafts.set(row, draft);
      }
    } catch (error) {
      row.outcome = error.problem?.code === "conflict" ? conflictOutcome : { refusal: explainError(error) };
    }
  });

  for (const batch of splitIntoBatches(plansOf(rows, drafts))) {
    const doneCount = rows.filter((row) => row.outcome).length;
    const progressText = `${formatCount(doneCount)} / ${formatCount(rows.length)}`;
    const progress = h("p", { role: "status" }, t(`正在提交，已完成 ${progressText}`, `Sending; ${progressText} done`));
    report(progress);
    await sendBatch(batch, (notice) => report(progress, notice));
  }
}

// Returns { events, warnings, rows } for each distinct draft, so that two copies of a file produce
// only one statement. Plans follow the order of the rows, because drafts arrive in any order.
function plansOf(rows, drafts) {
  const plans = new Map();
  for (const row of rows.filter((row) => drafts.has(row))) {
    const draft = drafts.get(row);
    const key = JSON.stringify(draft.events);
    if (!plans.has(key)) {
      plans.set(key, { ...draft, rows: [] });
    }

    plans.get(key).rows.push(row);
  }

  return plans.values();
}

// The events of one file stay in one batch.
function splitIntoBatches(plans) {
  const batches = [];
  let remainingCapacity = 0;
  for (const plan of plans) {
    if (plan.events.length > remainingCapacity) {
      batches.push([]);
      remainingCapacity = maxEventsPerBatch;
    }

    remainingCapacity -= plan.events.length;
    batches[batches.length - 1].push(plan);
  }

  return batches;
}

function setOutcome(plans, outcome) {
  for (const row of plans.flatMap((plan) => plan.rows)) {
    row.outcome ??= outcome;
  }
}

// A file that the node refuses, or that needs a second officer, does not hold up the others.
async function sendBatch(plans, report) {
  const directPlans = [];
  const proposedPlans = [];
  try {
    const events = plans.flatMap((plan) => plan.events);
    const previews = await retryUntilSettled(() => previewEvents(events), () => report(notSentNotice()));
    for (const plan of plans) {
      const planPreviews = previews.splice(0, plan.events.length);
      const rejectedPreview = planPreviews.find((p) => p.fault);
      if (rejectedPreview) {
        setOutcome([plan], { refusal: rejectedPreview.fault });
      } else if (planPreviews.some((p) => p.approval)) {
        proposedPlans.push(plan);
      } else {
        directPlans.push(plan);
      }
    }

    await submitPlans(directPlans, false, report);
    await submitPlans(proposedPlans, true, report);
  } catch (error) {
    setOutcome(plans, { refusal: explainError(error) });
  }
}

async function submitPlans(plans, approval, report) {
  if (plans.length === 0) {
    return;
  }

  // Two revisions of a file share their earlier ranges, and a batch accepts an event only once.
  const distinctEvents = new Map(plans.flatMap((plan) => plan.events).map((e) => [JSON.stringify(e), e]));
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const change = { events: [...distinctEvents.values()], approval, key };
  const { id, position, warnings: batchWarnings = [] } = await retryUntilSettled(
    () => submitEvents(change),
    () => report(unknownOutcomeNotice())
  );
  const warnings = [...new Set([...plans.flatMap((plan) => plan.warnings), ...batchWarnings])];
  setOutcome(plans, approval ? { proposal: id, warnings } : { position, warnings });
}
