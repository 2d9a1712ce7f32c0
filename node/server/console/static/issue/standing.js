// Derives from an authority's tasks whether its licences pass verification.

import { localizedText, unknownTask } from "../lib/tasks.js";
import { t } from "../lib/text.js";
import { callAPI } from "./requests.js";

/** The kinds of the tasks that count single licences. They say nothing about any other licence. */
export const gapKinds = ["types", "rows"];

// The kinds of tasks that stop licences, the worst first.
const impacts = [
  {
    kinds: ["province", "not-listed", "heartbeat"],
    stopsAll: true,
    title: t("本机关的证照目前不能通过核验", "Your licences currently do not pass verification"),
  },
  {
    kinds: ["anchor-suspended", "anchors-withdrawn"],
    title: t("本机关有证照不能通过核验", "Some of your licences do not pass verification"),
  },
  {
    kinds: ["revoked", "crl"], // Licences that provably predate a revocation remain valid.
    title: t("本机关的证照可能无法通过核验", "Your licences may not pass verification"),
  },
  {
    kinds: gapKinds,
    title: t("本机关有证照不能通过核验", "Some of your licences do not pass verification"),
  },
];

/** Returns the authority's tasks. If they cannot be loaded, one task says so. */
export const loadTasks = () => callAPI("authority/tasks").then((list) => list.tasks, () => [unknownTask()]);

/** Returns { stopsAll, title, cause } for the task that stops the most licences, or null if none does. */
export function worstImpact(tasks) {
  for (const { kinds, stopsAll, title } of impacts) {
    const task = tasks.find(({ kind }) => kinds.includes(kind));
    if (task) {
      return { stopsAll, title, cause: localizedText(task.title) };
    }
  }

  return null;
}
