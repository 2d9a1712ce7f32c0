// The state of a list of files: what the node has said about each file, and what the officer has
// entered. The list outlives its screen, and keeps no file's bytes.
//
// A row has:
//   query          { file, path, checksum }, where file refers to the disk
//   credential     the result of the latest lookup, or else error, a text
//   listedVerdict  the verdict of its latest upload
//   wasOpened      whether the officer has opened it on another screen since
//   typedDate      the text that the officer has entered as its expiry date, if any
//   outcome        what became of it in the last change; see changeFiles

import { t } from "../lib/text.js";
import { localizedText } from "../lib/verdict.js";
import { affirmVerb, explainError, formatFileCount, formatISODate, statuses } from "./labels.js";
import { examineFile, forEachWithProgress, hasStatus, refreshStatus } from "./lookup.js";
import { callAPI, profile, retryUntilSettled } from "./requests.js";

const adverseChange = (status, command) => ({
  verb: statuses[status].verb,
  result: statuses[status].state,
  event: { status },
  command,
});

/** The changes that can be made to many files at once. */
export const bulkChanges = {
  affirm: {
    verb: affirmVerb,
    result: t("已确认签发", "Affirmed"),
    event: { kind: "affirmation", status: "valid" },
    command: "affirm FILE… --expires DATE",
  },
  suspend: adverseChange("suspended", "suspend FILE…"),
  revoke: adverseChange("revoked", "revoke FILE…"),
  cancel: adverseChange("cancelled", "revoke FILE… --status cancelled"),
};

// After a change of up to this many files, each file is verified again.
const maxFullyVerified = 20;

/** Returns the expiry date that the log or the file itself states, the earlier of the two, or undefined. */
export const knownExpiry = ({ terms, fileExpires }) => [terms?.expires, fileExpires].filter(Boolean).sort()[0];

/** Reports whether a connector has reported that its table has no row for a file. */
export const isMissingFromTable = ({ currentEvent }) =>
  currentEvent?.event.status === "other" && /^sync(@.*)?:missing$/.test(currentEvent.event.sourceStatusCode);

/** Reports whether the verdict on a credential is the one that event should lead to. */
export function verdictMatchesEvent(credential, event) {
  const isExpired = credential.verdict?.reasons[0]?.code === "expired";
  return hasStatus(credential, event.status) || (event.kind === "affirmation" && isExpired);
}

// Files of one class get the same verdict after a change, so one of them can stand for the others.
const verdictClass = ({ listedVerdict }, { status, fileStatus, reason }) =>
  JSON.stringify([listedVerdict.issuer, listedVerdict.reasons.map((r) => r.code), status, fileStatus, reason?.code]);

function setError(row, error) {
  row.credential = null;
  row.error = explainError(error);
}

async function examineRow(row) {
  try {
    row.credential = await examineFile(row.query);
    row.query = row.credential.query;
    row.listedVerdict = row.credential.verdict;
    row.error = null;
  } catch (error) {
    setError(row, error);
  }
}

/** A Worklist holds the files that an officer has opened together, one per row. */
export class Worklist {
  rows;
  change = bulkChanges.affirm;
  reason = "";
  /** Whether the officer states that no connector's table lists the files. */
  isUnlisted = false;
  /** The row that last had the focus. */
  activeRow = null;
  /** Whether the screen shows the results of the last change. */
  showsResults = false;
  #affirmSelection;
  #adverseSelection;
  #parsedDates = new Map(); // results of parseDate, keyed by the text that was typed

  constructor(queries) {
    const { compare } = new Intl.Collator("zh", { numeric: true });
    this.rows = queries.map((query) => ({ query }));
    this.rows.sort((a, b) => compare(a.query.path, b.query.path));
    this.#affirmSelection = new Set(this.rows);
    this.#adverseSelection = new Set(this.rows.length === 1 ? this.rows : []);
  }

  /**
   * The Set of ticked rows. Adverse changes have their own, which starts empty: the files that an
   * officer has ticked for affirming are exactly those that must not be revoked.
   */
  get selection() {
    return this.change === bulkChanges.affirm ? this.#affirmSelection : this.#adverseSelection;
  }

  /** Ticks or unticks an array of rows. */
  select(rows, isSelected) {
    for (const row of rows) {
      this.selection[isSelected ? "add" : "delete"](row);
    }
  }

  /** The number of dates that were typed and have not been sent. */
  get unsentDates() {
    return this.rows.filter((row) => row.typedDate && !this.#hasFixedDate(row) && !row.credential?.refusal).length;
  }

  /**
   * Marks the rows that a change to a credential would affect, so that they are examined again. These
   * include other copies and revisions of its file, however the officer has found it.
   */
  markOpened(credential) {
    const digestsOf = ({ subject, subjects = [], ranges = [] }) => [subject, ...subjects, ...ranges];
    const digests = new Set(digestsOf(credential));
    for (const row of this.rows.filter((row) => row.credential?.subject)) {
      row.wasOpened ||= digestsOf(row.credential).some((digest) => digests.has(digest));
    }
  }

  /** Uploads the files that have not been examined, and those that may have been changed on another screen. */
  examine({ show, signal }) {
    const rows = this.rows.filter((row) => !row.credential || row.wasOpened);
    const title = t(`正在核验 ${formatFileCount(rows)}…`, `Checking ${formatFileCount(rows)}…`);
    return forEachWithProgress(rows, { title, report: show, signal }, (row) => {
      row.wasOpened = false;
      return examineRow(row);
    });
  }

  /**
   * Reads the status of every file after a change. A file whose status has changed is uploaded again
   * for its verdict. In a large change that happens only until one file of its class has the expected
   * verdict, as in `hutong issuer affirm`; the other files are left without a verdict.
   */
  refreshStatuses({ show, signal }) {
    const wasRecorded = (row) => row.outcome?.position !== undefined;
    const rows = this.rows.filter((row) => row.credential?.summary);
    const usesSampling = rows.filter(wasRecorded).length > maxFullyVerified;
    const confirmedClasses = new Set();
    const title = t(`正在核对 ${formatFileCount(rows)}的状态…`, `Confirming the status of ${formatFileCount(rows)}…`);
    return forEachWithProgress(rows, { title, report: show, signal }, async (row) => {
      let refreshed;
      try {
        refreshed = await refreshStatus(row.credential);
      } catch (error) {
        return setError(row, error);
      }

      if (!refreshed) {
        return (wasRecorded(row) || row.outcome.refusal) && examineRow(row);
      }

      const { revision, fileStatus } = row.credential;
      if (!wasRecorded(row) && refreshed.revision === revision && refreshed.fileStatus === fileStatus) {
        row.credential.readAt = refreshed.readAt;
        return;
      }

      const rowClass = verdictClass(row, refreshed);
      if (usesSampling && confirmedClasses.has(rowClass)) {
        row.credential = refreshed;
        return;
      }

      await examineRow(row);
      if (row.credential && verdictMatchesEvent(row.credential, this.change.event)) {
        confirmedClasses.add(rowClass);
      }
    });
  }

  /** Switches to the results. The rows that were skipped keep their dates for another attempt. */
  finishChange() {
    this.showsResults = true;
    this.activeRow = null;
    for (const row of this.rows) {
      const { skipped, refusal, conflict, proposal } = row.outcome;
      if (conflict || (this.change === bulkChanges.affirm && !skipped && !refusal)) {
        row.typedDate = undefined;
      }

      // Confirming the list again must not override a colleague, repeat a proposal, or revoke
      // the files that were just suspended.
      if (conflict || proposal || this.change !== bulkChanges.affirm) {
        this.selection.delete(row);
      }
    }
  }

  /** Returns why the chosen change cannot be made to a row's file, or nothing. */
  refusalOf({ credential, error }) {
    if (error) {
      return error;
    }

    if (!credential.subject) {
      return credential.refusal ?? localizedText(credential.verdict.reasons[0]);
    }

    return this.change === bulkChanges.affirm && credential.refusal;
  }

  /** Whether the officer can mark the files as unlisted, which matters only if a connector is in use. */
  get offersUnlisted() {
    const isAffected = ({ credential }) => credential?.subject && (profile.sources || isMissingFromTable(credential));
    return profile.operated && this.change === bulkChanges.affirm && this.rows.some(isAffected);
  }

  // A connector would undo the affirmation of such a file. The node refuses it too.
  #needsTableRow({ credential }) {
    const isUnaccounted = (profile.sources && !credential.terms) || isMissingFromTable(credential);
    return this.change === bulkChanges.affirm && !this.isUnlisted && isUnaccounted;
  }

  /** Reports whether the officer may enter a row's date. */
  acceptsDate(row) {
    const isAffirmable = profile.operated && this.change === bulkChanges.affirm && !this.refusalOf(row);
    return Boolean(isAffirmable && !this.#hasFixedDate(row));
  }

  // A bulk change never modifies the expiry date of a file that is already affirmed. It gives a licence
  // a date only if neither the file nor the log has one.
  #hasFixedDate({ credential }) {
    const hasDate = credential?.subject && (credential.ranges ? credential.terms : knownExpiry(credential));
    return Boolean(hasDate) && this.rows.length > 1;
  }

  /** Returns the text of a row's date field. */
  dateText(row) {
    return row.typedDate ?? formatISODate(knownExpiry(row.credential));
  }

  /** Asks the node to parse a date, and returns { expires } or { unreadable }. */
  async parseDate(text) {
    // Chinese input methods turn the keys / and . into 、 and 。, and may type full-width digits.
    const date = text.normalize("NFKC").replaceAll("、", "/").replaceAll("。", ".");
    const request = () => callAPI(`status-drafts/expiry?${new URLSearchParams({ date })}`);
    const result = await retryUntilSettled(request, () => {}).catch(() => ({ unreadable: true }));
    this.#parsedDates.set(text, result);
    return result;
  }

  /** Parses the dates that were typed since the last call, and then calls onParsed() if there were any. */
  async parseDates(onParsed) {
    const texts = new Set(this.rows.map((row) => row.typedDate).filter((text) => text && !this.#parsedDates.has(text)));
    if (texts.size === 0) {
      return;
    }

    // Pasted columns may have thousands of different dates.
    const queue = texts.values(); // shared by the workers
    const worker = async () => {
      for (const text of queue) {
        if (!this.#parsedDates.has(text)) {
          await this.parseDate(text);
        }
      }
    };

    await Promise.all([worker(), worker(), worker(), worker()]);
    onParsed();
  }

  /**
   * Returns what confirming would do with a row. state is refused (with refusal), unselected,
   * needsTableRow, missingDate, unreadableDate, parsing or ready. A ready row that takes a date has
   * expires, and isCapped if the file states an earlier date than the one that was typed.
   */
  planOf(row) {
    const refusal = this.refusalOf(row);
    if (refusal) {
      return { state: "refused", refusal };
    }

    if (!this.selection.has(row)) {
      return { state: "unselected" };
    }

    if (this.#needsTableRow(row)) {
      return { state: "needsTableRow" };
    }

    // A licence's own date stays out of the log, where it would also end a renewal.
    const keepsLicenceDate = !row.credential.ranges && !row.typedDate && this.dateText(row);
    if (!this.acceptsDate(row) || keepsLicenceDate) {
      return { state: "ready" };
    }

    if (!this.dateText(row)) {
      return { state: "missingDate" };
    }

    if (!row.typedDate) {
      return { state: "ready", expires: knownExpiry(row.credential) };
    }

    const { expires, unreadable } = this.#parsedDates.get(row.typedDate) ?? {};
    if (unreadable) {
      return { state: "unreadableDate" };
    }

    if (!expires) {
      return { state: "parsing" };
    }

    const { fileExpires } = row.credential;
    const isCapped = expires > fileExpires;
    return { state: "ready", expires: isCapped ? fileExpires : expires, isCapped };
  }
}
