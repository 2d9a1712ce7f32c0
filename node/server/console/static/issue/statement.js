// The box that shows the statement to be published and asks for confirmation.

import { field, table } from "../lib/components.js";
import { fill, h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";
import {
  abbreviateDigest,
  explainError,
  formatCount,
  formatDateTime,
  formatFileCount,
  isAffirmation,
  isListing,
  permanentExpiry,
  reasonTerms,
  verbOf,
} from "./labels.js";
import { profile } from "./requests.js";
import { currentScreen } from "./screen.js";

/** Creates the first line of the box. */
export const statementIntro = () =>
  h(
    "p.who",
    t(
      `确认后，将以${profile.name}的名义向全国声明：`,
      `When you confirm, this statement will be published nationwide on behalf of ${profile.name}:`
    )
  );

/** Creates the statement from its lines. */
export const renderStatement = (lines) => h("p.what", lines.map((line, i) => [i > 0 && h("br"), line]));

/** Creates the field for an event's reason. */
export const reasonField = () =>
  field(
    t("原因", "Reason"),
    h(
      "select",
      { id: "reason" },
      h("option", { value: "" }, t("不填写", "None")),
      reasonTerms.map(([term, meaning]) => h("option", { value: term }, t(term, `${term} (${meaning})`)))
    ),
    t("原因对全国各省可见。", "Every province can read the reason.")
  );

/** Creates the notice that precedes every affirmation. */
export const affirmationNotice = () =>
  notice(
    "open",
    t(
      "确认即由本机关为文件担保。文件必须取自本机关自己的档案，请勿确认持证人或其他人提供的文件。",
      "By affirming a file, your authority vouches for it. The file must come from your own archive. Never affirm a file sent by a holder or anyone else."
    )
  );

/** Creates the notice for a change under an identifier, made without the licence's file or code. */
export const identifierNotice = () =>
  notice(
    "open",
    t(
      "按证照标识办理，不影响未与它关联的 PDF 等文件：已确认的文件仍然有效。请另外拖入这些文件办理。",
      "A change made by identifier does not affect PDFs or other files that are not linked to that identifier, so affirmed files remain valid. To change those files too, drop them on this page."
    )
  );

/** Reports whether a credential is a sealed file of which no revision was ever affirmed. */
export const wasNeverAffirmed = ({ ranges, terms }) => Boolean(ranges && !terms);

/** Creates the notice that says which copies an adverse event about credentials affects, if that is not obvious. */
export function scopeNotice(credentials, { status }) {
  if (status === "valid") {
    return null;
  }

  const isSingle = credentials.length === 1;
  const unaffirmed = credentials.filter(wasNeverAffirmed);
  if (unaffirmed.length > 0) {
    return notice(
      "no",
      isSingle
        ? t("这份文件从未确认过，本次办理只影响这份文件。", "This file was never affirmed, so the change affects only this exact file. ")
        : t(`其中 ${formatFileCount(unaffirmed)}从未确认过。`, `Never affirmed: ${formatFileCount(unaffirmed)}. `),
      t(
        "如果是重新生成的，持证人持有的文件不受影响，可能仍然有效。请用当初发出的文件，或台账中的摘要办理。",
        "If a file was regenerated, the holder's copy is not affected and may remain valid. Use the file that was originally issued, or its digests from your ledger."
      )
    );
  }

  if (status === "cancelled" && credentials.some(({ terms }) => terms?.licence)) {
    return notice(
      "no",
      t(
        "注销的是整个证照：同一证照的其他文件也会失效，包括延续后换发的新证。如果只是收回旧证，请打开该文件，选择“仅作废这份文件”。",
        "This cancels the whole licence, with every other copy of it, including a renewed one. If an old copy was handed back, open that file and choose “Withdraw only this copy”."
      )
    );
  }

  if (credentials.some(({ ranges, terms }) => ranges && (!terms.licence || status === "superseded"))) {
    return notice(
      "open",
      isSingle
        ? t("只影响这份文件。", "This affects only this file. ")
        : t("未关联证照的文件，仅该文件本身受影响。", "If a file is not linked to a licence, the change affects only that file. "),
      t("同一证照另行生成的文件状态不变。", "Other files that were generated for the same licence keep their status.")
    );
  }

  return credentials.some(({ ranges, summary }) => !ranges && !summary) && identifierNotice();
}

/** Creates the notice for a failed request that precedes a write. */
export const notSentNotice = () =>
  notice("open", t("节点没有响应，尚未提交，正在重试。", "The node is not responding, and nothing has been sent yet. Retrying…"));

/** Creates the notice for a write with an unknown outcome. */
export const unknownOutcomeNotice = () =>
  notice(
    "open",
    t(
      "提交结果尚未确认，正在重试，不会重复记录。",
      "The node has not confirmed whether the change was recorded. The request is being retried, and the change will not be published twice."
    )
  );

/**
 * Disables the page's controls while action(report) runs. report(...children) fills messages, as
 * does an APIError.
 */
export async function runWithControlsDisabled(messages, action) {
  const screen = currentScreen;
  screen.isBusy = true;
  const focusedElement = document.activeElement;
  const controls = messages.closest(".page").querySelectorAll("button:enabled, input:enabled");
  for (const control of controls) {
    control.disabled = true;
  }

  try {
    fill(messages, h("p.muted", { role: "status" }, t("正在发送…", "Sending…")));
    await action((...children) => fill(messages, children));
  } catch (error) {
    fill(messages, notice("no", explainError(error)));
  } finally {
    screen.isBusy = false;
    for (const control of controls) {
      control.disabled = false;
    }

    focusedElement.focus();
  }
}

function confirmationCheckbox(checkboxLabel) {
  const input = h("input", { id: "confirm", type: "checkbox" });
  return {
    input,
    element: h("div.choice", input, h("label", { for: input.id }, checkboxLabel)),
    reminder: t("请先核对并勾选。", "Review the change, then tick the box to confirm."),
    isConfirmed: () => input.checked,
  };
}

// Enter in the field does not submit, because a scanner ends with Enter.
function lineCountField(lines) {
  const input = h("input.short", { id: "confirm", type: "text", autocomplete: "off" });
  return {
    input,
    element: field(t("输入行数确认", "Enter the number of lines to confirm"), input),
    reminder: t("请输入行数确认。", "Enter the number of lines to confirm."),
    isConfirmed: () => input.value.normalize("NFKC").replace(/[\s,]/g, "") === String(lines),
  };
}

/**
 * Creates a form that runs action once the user has ticked a checkbox or, if there is no
 * checkboxLabel, has entered the number of lines.
 */
export function confirmationForm({ checkboxLabel, lines, text, action }, ...buttons) {
  const { input, element, reminder, isConfirmed } = checkboxLabel
    ? confirmationCheckbox(checkboxLabel)
    : lineCountField(lines);
  const messages = h("div.messages");
  const onclick = () => {
    if (isConfirmed()) {
      return runWithControlsDisabled(messages, action);
    }

    fill(messages, notice("no", t("尚未提交。", "Nothing was sent. "), reminder));
    input.focus();
  };

  return h(
    "div",
    h(
      "p.muted.lead",
      t(
        "声明会永久保留，更正之后仍可查到。声明中不含姓名、文件名和文件内容。",
        "Statements are permanent and remain visible after a correction. They do not contain holder names, file names or file contents."
      )
    ),
    element,
    messages,
    h("div.buttons", h("button.button.destructive", { type: "button", onclick }, text), buttons)
  );
}

/** Tells an authority that signs for itself which command to run. */
export const signingInstructions = (...commands) => [
  h(
    "p.lead",
    t(
      "本机关自行签名，浏览器中不保存密钥。请在保管密钥的电脑上运行：",
      "This authority signs its own statements, and the browser does not have its key. Run the following on the computer that has the key:"
    )
  ),
  h("p.lead", commands.map((command) => h("code", `hutong issuer ${command}`))),
];

const isCredentialEvent = (e) => !e.kind || e.kind === "credential" || e.kind === "file" || isAffirmation(e);

const sealedFileSuffix = t("：一份签章文件", ": a sealed file");

const targetSuffixes = {
  credential: "",
  issuance: t("：一份证照", ": a credential"),
  affirmation: sealedFileSuffix,
  file: sealedFileSuffix,
  seal: t("：印章及盖有该印章的全部证照", ": a seal and all licences that bear it"),
  certificate: t("：签发证书及其下全部证照", ": a certificate and all credentials issued under it"),
};

/** Describes what an event does, including its target if the target is not a credential. */
export const describeEffect = (e) => verbOf(e) + (targetSuffixes[e.kind ?? "credential"] ?? targetSuffixes.certificate);

const expiryOf = (e) => e.expires !== permanentExpiry && e.expires;

const effectiveTimeOf = (e) => !isListing(e) && e.effective;

const formatSuccessor = (successor) => `${successor.province} ${abbreviateDigest(successor.subject)}`;

/** Creates a table with every member of the events. An event may have an origin to show. */
export function eventTable(events) {
  const renderRow = (event) => [
    [h("span.mono", abbreviateDigest(event.subject)), event.origin && h("span.muted", " ", event.origin)],
    [
      describeEffect(event),
      event.corrects && t("，收回声明 ", ", retracts statement ") + `${event.corrects.position}/${event.corrects.index}`,
      event.successor && t("，新证照 ", ", successor ") + formatSuccessor(event.successor),
    ],
    [event.reason ?? "–", event.sourceStatusCode && ` (${event.sourceStatusCode})`],
    [
      effectiveTimeOf(event) ? formatDateTime(event.effective) : t("声明时", "on publication"),
      expiryOf(event) && t("，有效期至 ", ", expires ") + formatDateTime(event.expires),
      event.expires === permanentExpiry && t("，长期有效", ", permanent"),
    ],
  ];
  return table(
    [t("状态索引", "Number"), t("变更为", "Change"), t("原因", "Reason"), t("生效时间", "Effective")],
    events.map(renderRow)
  );
}

// Groups values by keyOf(value), in order of first appearance.
function groupBy(values, keyOf) {
  const groups = new Map();
  for (const value of values) {
    const key = keyOf(value);
    if (!groups.has(key)) {
      groups.set(key, []);
    }

    groups.get(key).push(value);
  }

  return [...groups];
}

// Describes the earliest and the latest value of a time, if any event has it.
function renderTimeRange(label, times) {
  const sorted = times.filter(Boolean).map((time) => [Date.parse(time), time]).sort(([a], [b]) => a - b);
  return (
    sorted.length > 0 &&
    h(
      "p.pad",
      `${label} (${formatCount(sorted.length)}): ${formatDateTime(sorted[0][1])} – ${formatDateTime(sorted[sorted.length - 1][1])}`
    )
  );
}

/**
 * Creates the totals by effect, the date ranges, and a table. The table has every correction and
 * certificate, and then limit more events. The rarest sort of event comes first, so that an unusual
 * line cannot be hidden among routine ones.
 */
export function renderSummary(events, limit) {
  const highRiskEvents = events.filter((e) => e.corrects || !isCredentialEvent(e));
  const groupKeyOf = (e) =>
    JSON.stringify(
      [e.kind, verbOf(e), e.reason, e.sourceStatusCode, !effectiveTimeOf(e), !expiryOf(e), !e.successor, !e.origin]
    );
  const groups = groupBy(events.filter((e) => !e.corrects && isCredentialEvent(e)), groupKeyOf)
    .map(([, group]) => group)
    .sort((a, b) => a.length - b.length);
  const routineEvents = [...groups.map((group) => group[0]), ...groups.flatMap((group) => group.slice(1))];
  const hiddenCount = routineEvents.length - limit;
  return [
    highRiskEvents.length > 0 &&
      notice(
        "open",
        t(
          `有 ${formatCount(highRiskEvents.length)} 行是更正或涉及签发证书，列在最前。`,
          `Lines that make a correction or affect a certificate are listed first (${formatCount(highRiskEvents.length)}).`
        )
      ),
    h(
      "div.pad.sum",
      groupBy(events, describeEffect).map(([effect, group]) => h("div", effect, " ", h("b", formatCount(group.length))))
    ),
    renderTimeRange(t("指定生效时间", "Effective"), events.map(effectiveTimeOf)),
    renderTimeRange(t("有效期至", "Expires"), events.map(expiryOf)),
    eventTable([...highRiskEvents, ...routineEvents.slice(0, limit)]),
    hiddenCount > 0 &&
      h("p.pad.muted", t(`还有 ${formatCount(hiddenCount)} 行`, `${formatCount(hiddenCount)} more lines`)),
  ];
}
