// Makes one change to many files. The node drafts each file's events, and the page sends them in
// as few requests as it can, so that a second officer approves them together.

import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { withProgress } from "./lookup.js";
import { declare, draftFor, persist, preview } from "./requests.js";
import { nothingSentYet, unknownOutcome } from "./statement.js";
import { count, explain } from "./words.js";

// Leaves room in a batch for long reasons and for implied events.
const maxEvents = 500;

const conflict = {
  conflict: true,
  refusal: t(
    "冲突：列出清单后，这份文件有了新的状态记录。请核对后再办理。",
    "Conflict: the file's status or date changed after it was listed. Review it first."
  ),
};

const differentDates = {
  refusal: t("同一份文件的几个副本填了不同的有效期。", "Copies of the same file were given different dates."),
};

// Returns the subjects of the files that are listed more than once, with different dates.
function ambiguousSubjects(items) {
  const subjectOf = ({ row }) => row.credential.subject;
  const lastDates = new Map(items.map((item) => [subjectOf(item), item.expires]));
  return new Set(items.filter((item) => item.expires !== lastDates.get(subjectOf(item))).map(subjectOf));
}

/**
 * States event about the file of each item, which is { row, expires }. It sets the row's outcome to
 * one of { refusal, conflict }, { unchanged }, { proposal, warnings } and { position, warnings }.
 * While the node is unreachable it keeps trying, and says so through report.
 */
export async function changeFiles(items, event, { report, signal }) {
  const rows = items.map((item) => item.row);
  const ambiguous = ambiguousSubjects(items);
  const plans = new Map(); // by their events, because two copies of a file must be stated once
  const title = t("正在准备，还没有发出…", "Preparing; nothing has been sent yet…");
  const line = h("div");
  await withProgress(items, { title, report: (...bar) => report(bar, line), signal }, async ({ row, expires }) => {
    if (ambiguous.has(row.credential.subject)) {
      row.outcome = differentDates;
      return;
    }

    try {
      const draft = () => draftFor(row.credential, { ...event, expires });
      const { events, warnings } = await persist(draft, () => line.replaceChildren(nothingSentYet()));
      line.replaceChildren();
      const key = JSON.stringify(events);
      if (events.length === 0) {
        row.outcome = { unchanged: true };
      } else if (plans.has(key)) {
        plans.get(key).rows.push(row);
      } else {
        plans.set(key, { events, warnings, rows: [row] });
      }
    } catch (error) {
      row.outcome = error.problem?.code === "conflict" ? conflict : { refusal: explain(error) };
    }
  });

  for (const batch of batchesOf(plans.values())) {
    const done = rows.filter((row) => row.outcome).length;
    const share = `${count(done)} / ${count(rows.length)}`;
    const progress = h("p", { role: "status" }, t(`正在发送，已办完 ${share}`, `Sending; ${share} done`));
    report(progress);
    await send(batch, (notice) => report(progress, notice));
  }
}

// The events of one file stay in one batch.
function batchesOf(plans) {
  const batches = [];
  let room = 0;
  for (const plan of plans) {
    if (plan.events.length > room) {
      batches.push([]);
      room = maxEvents;
    }

    room -= plan.events.length;
    batches[batches.length - 1].push(plan);
  }

  return batches;
}

function settle(plans, outcome) {
  for (const row of plans.flatMap((plan) => plan.rows)) {
    row.outcome ??= outcome;
  }
}

// A file that the node refuses, or that needs a second officer, does not hold up the others.
async function send(plans, report) {
  const direct = [];
  const proposed = [];
  try {
    const events = plans.flatMap((plan) => plan.events);
    const previews = await persist(() => preview(events), () => report(nothingSentYet()));
    for (const plan of plans) {
      const own = previews.splice(0, plan.events.length);
      const faulty = own.find((p) => p.fault);
      if (faulty) {
        settle([plan], { refusal: faulty.fault });
      } else if (own.some((p) => p.approval)) {
        proposed.push(plan);
      } else {
        direct.push(plan);
      }
    }

    await submit(direct, false, report);
    await submit(proposed, true, report);
  } catch (error) {
    settle(plans, { refusal: explain(error) });
  }
}

async function submit(plans, approval, report) {
  if (plans.length === 0) {
    return;
  }

  // Two revisions of a file share their earlier ranges, and a batch takes an event only once.
  const distinct = new Map(plans.flatMap((plan) => plan.events).map((e) => [JSON.stringify(e), e]));
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const change = { events: [...distinct.values()], approval, key };
  const { id, position, warnings: batchWarnings = [] } = await persist(
    () => declare(change),
    () => report(unknownOutcome())
  );
  const warnings = [...new Set([...plans.flatMap((plan) => plan.warnings), ...batchWarnings])];
  settle(plans, approval ? { proposal: id, warnings } : { position, warnings });
}
