// Looks credentials up, and shows what a counter gets for them now.
//
// A query is { file, path }, or a body of POST /v1/credentials/history. The node keeps no file, so
// every request about one sends it again.

import { maxFile, unusableFile } from "../check/verify.js";
import { h, notice } from "../lib/dom.js";
import { judgeSmallFirst, pathOf } from "../lib/files.js";
import { keepAlive } from "../lib/session.js";
import { t } from "../lib/text.js";
import { typeNames } from "../lib/types.js";
import { renderVerdict, sentenceOf, typeOf } from "../lib/verdict.js";
import { ask, askWithFile, loadProfile, profile } from "./requests.js";
import { state } from "./screen.js";
import { obstacleOf, statusOf, statusUnder } from "./words.js";

/** Returns the query for a File that the user has chosen. */
export const queryOfFile = (file) => ({ file, path: pathOf(file) });

/**
 * Returns a credential: the members of its history, and query; label, by which an officer
 * recognizes it; current, the event in force; and status. It throws an APIError.
 */
export async function lookUp(query) {
  const found = query.file ? await readFile(query) : { ...(await ask("credentials/history", query)), query };
  if (!found.verdict) {
    await loadProfile(); // Only a verdict takes the authority's own standing into account.
  }

  const current = found.events.find((e) => e.inForce);
  const status = found.lowerVersion ? "in-doubt" : statusUnder(current);
  return { ...found, current, status, label: await labelOf(found) };
}

// The query of the result has the bytes that were judged, whatever happens on the disk.
async function readFile({ file, path }) {
  let history;
  const [, judged] = await judgeSmallFirst(file, async (copy) => {
    const unusable = copy.size === 0 || copy.size > maxFile;
    history = unusable
      ? { verdict: unusableFile(copy.size), events: [] }
      : await askWithFile("credentials/history", copy);
    return history.verdict;
  });

  return { ...history, query: { file: judged, path } };
}

async function labelOf({ query, verdict, holder }) {
  if (query.subject) {
    return undefined;
  }

  const type = verdict ? typeOf(verdict) : (await typeNames()).get(query.identifier.split(".")[5]);
  const kind = type || (query.file ? t("文件", "The file") : t("证照", "The credential"));
  const names = [holder, query.path, query.identifier].filter(Boolean).join(t("，", ", "));
  return names ? t(`${kind}（${names}）`, `${kind} (${names})`) : kind;
}

/**
 * Awaits work(item) for each item, two at a time, until signal aborts. It first passes a progress
 * bar with a title to report.
 */
export async function withProgress(items, { title, report, signal }, work) {
  const bar = h("progress", { max: items.length, value: 0, "aria-label": title });
  report(h("p", { role: "status" }, title), bar);
  const queue = items.values(); // shared by the workers
  const worker = async () => {
    for (const item of queue) {
      if (signal.aborted) {
        return;
      }

      await work(item);
      bar.value++;
      keepAlive();
    }
  };

  await Promise.all([worker(), worker()]);
}

/** Reports whether the verdict on a credential shows that it has a status. */
export const hasStatus = ({ verdict, status }, wanted) =>
  status === wanted && verdict?.result === (wanted === "valid" ? "valid" : "invalid");

/** Creates what a counter gets for a credential now, with the officer's buttons and a Viewer's button. */
export function counterView(credential, buttons, viewerButton) {
  if (!credential.verdict) {
    return statusView(credential, buttons);
  }

  const now = buttons ? h("div.buttons", buttons, viewerButton) : null;
  const section = renderVerdict(credential.verdict, { now });
  section.classList.add("compact");
  return [
    h("h2.about", credential.label, " ", h("span.muted", t("窗口现在核验的结果", "What a counter gets now"))),
    section,
  ];
}

// Without the credential itself, nothing shows that it exists or has not expired. So the sign is
// never that of a valid verdict.
function statusView({ label, current, lowerVersion, status, reason }, buttons) {
  const stated = current || lowerVersion;
  const obstacle = reason ? sentenceOf(reason) : obstacleOf(profile);
  let kind = "paper";
  let title = stated ? t("状态记录：有效", "Stated status: valid") : t("没有状态记录", "No status was stated");
  if (status !== "valid") {
    kind = statusOf(status).sign;
    title = statusOf(status).state;
  } else if (obstacle) {
    kind = "open";
    title = t("现在核验不会显示有效", "A check does not show it as valid now");
  }

  return [
    state(kind, title, label, buttons),
    status === "valid" && obstacle && notice("open", obstacle),
    h(
      "p.lead.muted",
      t(
        "这只是证照标识下的状态，不涉及未与它关联的 PDF 等文件。要看窗口的核验结果，请提供文件或扫码。",
        "This is only the status under its identifier. It does not reach a PDF or other file that is not linked to it. Give the file or the code to see a counter's verdict."
      )
    ),
  ];
}
