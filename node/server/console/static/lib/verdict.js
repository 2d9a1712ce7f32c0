// Shows a verdict, in the JSON form of POST /v1/verify. It makes no requests, so it also serves the
// offline page. Reasons and advice come with the verdict, from the table in trust/verdict.

import { button, fill, h, sign } from "./dom.js";
import { fieldRow } from "./fields.js";
import { ago, clock, date, duration, t, when } from "./text.js";

/** The sign and the word of each result, in the order in which they need attention. */
export const faces = {
  invalid: { kind: "no", word: t("无效", "Invalid") },
  indeterminate: { kind: "open", word: t("无法判定", "Indeterminate") },
  "not-read": { kind: "unread", word: t("没有读到证照", "Not read") },
  valid: { kind: "ok", word: t("有效", "Valid") },
};

/** Returns the face of a verdict. An unknown result is indeterminate. */
export const faceOf = (v) => faces[v.result] ?? faces.indeterminate;

/** Returns the text of a reason or of its advice in the user's language. */
export const textOf = (message) => t(message.zh, message.en);

/** Returns the message of a reason with a full stop. */
export const sentenceOf = (reason) => t(`${reason.zh}。`, reason.en);

/** The codes whose advice is to do nothing. */
const needsNoAction = ["home-confirmed", "note", "signer-ended-later"];

/** Returns the note that no expiry date is known, if any. Many files have it, so it is not a warning. */
export const expiryNoteOf = (v) => v.reasons.find((r) => r.code === "expiry-not-stated");

/** Returns the reasons that ask for an action. Those of a valid verdict are its warnings. */
export const findings = (v) => v.reasons.filter((r) => !needsNoAction.includes(r.code) && r !== expiryNoteOf(v));

/**
 * Returns the name of the type of a verdict's credential, a home's licence or a record, or else its
 * code.
 */
export const typeNameOf = (c) => t(c.typeName, c.typeNameEn ?? c.typeName) ?? c.type;

/** Returns the credential's type, or "" if no known issuer signed it and no home named it. */
export const typeOf = (v) =>
  v.home?.licences?.map(typeNameOf).join(t("、", ", ")) ?? (v.issuer && typeNameOf(v.credential)) ?? "";

/** Returns the name of the issuer's province, or "". */
export const provinceOf = ({ issuer, home: from = issuer }) => (from ? t(from.provinceZh, from.provinceEn) : "");

/**
 * Reports whether a verdict is about a sealed file that states no type. That may be a letter, so
 * the page calls it a file and gives it no type or lifetime.
 */
export const isFile = (v) => ["PDF", "OFD"].includes(v.credential?.format) && !v.credential.type && !v.credential.copy;

/** Returns the words on the button that shows what was judged. */
export const showLabel = (v) => (isFile(v) ? t("查看文件", "Show the file") : t("查看证照", "Show the licence"));

// Returns the reasons in the words for v, which may be a file.
const reasonsOf = (v) =>
  v.reasons.map((r) =>
    isFile(v) ? { ...r, zh: r.zh.replace(/证照/g, "文件"), en: r.en.replace(/credential/g, "file") } : r
  );

/** Returns one sentence that explains the result. */
export function explain(v) {
  const { code, finding } = v.reasons[0] ?? {};
  if (code === "scan-incomplete") {
    return t("读到的内容不完整，可能是扫码中断或屏幕反光。", "The code is incomplete. The scan may have been interrupted.");
  }

  if (finding === "stale-head" && v.issuer && v.evidence.head) {
    const age = duration(v.evidence.head.ageSeconds);
    return t(
      `${provinceOf(v)}的数据 ${age}没有更新，证照现状不明。`,
      `The data from ${provinceOf(v)} is ${age} old, so the status is unknown.`
    );
  }

  if (code === "status-not-reported" && v.evidence.authority?.ageSeconds >= 0) {
    const age = duration(v.evidence.authority.ageSeconds);
    return t(
      `${v.issuer.name}的数据 ${age}没有更新，证照现状不明。`,
      `The data from ${v.issuer.name} is ${age} old, so the status is unknown.`
    );
  }

  if (v.claimed && v.result === "indeterminate") {
    return reasonsOf(v).map(sentenceOf).join(t("", " "));
  }

  if (code === "file-status-not-stated") {
    return t(
      `文件真实，由${v.issuer.name}签章，未被改动；状态不明。`,
      `The file is genuine, was sealed by ${v.issuer.name} and has not been altered. Its status is unknown.`
    );
  }

  if (v.result !== "valid") {
    return v.reasons.length > 0 ? sentenceOf(reasonsOf(v)[0]) : "";
  }

  if (v.home) {
    return t(
      `${provinceOf(v)}在线答复：此${v.home.name}所示证照目前有效。`,
      `${provinceOf(v)} has confirmed online that the credentials shown by this ${v.home.name} are in force.`
    );
  }

  const { name } = v.issuer;
  if (isFile(v)) {
    return t(
      `文件真实，由${name}签章，未被改动；该机构声明其有效。`,
      `The file is genuine and has not been altered. It was sealed by ${name}, which states that it is in force.`
    );
  }

  if (findings(v).length > 0) {
    return t(`证照真实，由${name}签发。`, `The credential is genuine and was issued by ${name}.`);
  }

  return t(`证照真实，由${name}签发，目前有效。`, `The credential is genuine, was issued by ${name} and is in force.`);
}

/** Returns the sentences about an open dispute, or nothing. */
export const disputeOf = ({ disputedSince: since }) =>
  since &&
  t(
    `自${date(since)}起有异议，签发机关正在核查。异议不改变核验结果。`,
    `An objection has been open since ${date(since)}, and the issuer is reviewing it. This does not affect the result.`
  );

/** Names the data that a verdict used. */
export function evidenceOf({ evidence: { nationalList, trustList, log, head } = {} }) {
  return [
    nationalList && t(`国家清单第 ${nationalList} 号`, `national list ${nationalList}`),
    trustList && t(`信任清单第 ${trustList.version} 号`, `trust list ${trustList.version}`),
    log && t(`状态日志共 ${log.size} 条`, `status log of size ${log.size}`),
    log?.position >= 0 && t(`依据位置 ${log.position}`, `based on log position ${log.position}`),
    head && t(`${ago(head.ageSeconds)}更新`, `updated ${ago(head.ageSeconds)}`),
  ].filter(Boolean).join(t("；", "; "));
}

// Returns what to do with a valid credential. It names the button, if there is one; viewer.css
// hides that while the licence is shown.
function nextStep(v) {
  const check = isFile(v)
    ? t("核对文件的内容和当事人，然后办理。", "Check what the file says and whom it concerns, then proceed.")
    : t("核对出示的人就是持证人本人，然后办理。", "Check that this person is the holder, then proceed.");
  const press = h(
    "span.press",
    t(`按“${showLabel(v)}”`, `Press “${showLabel(v)}”`),
    h("span.workstation-only", t("（F2）", " (F2)")),
    t("，", ". ")
  );
  return [v.credential?.intact && press, check];
}

// Returns the fields that the issuing province shows without a request.
const atOnce = ({ credential }) =>
  credential?.counterFields && h("dl.at-once", credential.counterFields.map(fieldRow));

function instructions(v) {
  if (v.result === "valid") {
    const caution = (r) => h("p.caution", sign("open"), h("span", h("b", sentenceOf(r)), t("", " "), textOf(r.advice)));
    return [nextStep(v), findings(v).map(caution)];
  }

  const advice = v.reasons.length > 0 ? textOf(v.reasons[0].advice) : "";
  if (v.result === "invalid") {
    return advice;
  }

  const steps = advice.match(/[^。.]+[。.]?/g) ?? [];
  if (v.result !== "not-read") {
    steps.unshift(t("不要当作有效。", "Do not treat it as valid."));
  }

  return steps.length > 1 ? h("ol", steps.map((step) => h("li", step))) : steps;
}

// Returns what to say to the holder. It never speaks of forgery.
function refusal(v) {
  const [reason] = reasonsOf(v);
  const ended = v.result === "invalid" && v.issuer && /^(credential-|expired|not-yet-valid)/.test(reason.code);
  if (/^(changed-after-sealing|file-rewritten)$/.test(reason?.code)) {
    return t(
      "这份文件下载之后又被保存过，这很常见。请您重新下载，把原文件直接发给我。",
      "This file was saved again after it was downloaded, which is common. Please download it again and send it without changing it."
    );
  }

  if (reason?.code === "file-status-not-stated") {
    return t(
      "文件上的章是真的，内容也没有改过。它现在是否仍然有效，系统查不到。",
      "The seal is genuine and the file is unchanged. The system cannot tell whether it is still in force."
    );
  }

  if (isFile(v) && !ended) {
    return t(
      "系统没能确认这份文件。您可以向盖章机构查询。",
      "The system could not confirm this file. The authority that sealed it can tell you more."
    );
  }

  if (reason?.code === "sign-in") {
    return t("请稍等，我登录后就能核验。", "One moment, please. I need to sign in to check this code.");
  }

  if (reason?.code === "code-ambiguous") {
    return t("请问您用的是哪里的应用？", "Which province's app is this?");
  }

  if (v.result !== "invalid" && reason?.code !== "code-needs-refresh") {
    return t(
      "系统暂时无法确认，这不代表您的证照有问题。请您出示一下实体证照。",
      "The system cannot confirm it right now. That does not mean anything is wrong with it. May I see the physical document?"
    );
  }

  if (/^(code-needs-refresh|presentation-expired)$/.test(reason.code)) {
    return t("请您在自己的证照应用里重新出示一次。", "Please open your own app and show me the code again.");
  }

  if (ended) {
    return t(
      `系统显示${reason.zh}，我不能用它办理。您可以向${v.issuer.name}查询。`,
      `${reason.en} I cannot accept it. ${v.issuer.name} can tell you more.`
    );
  }

  if (v.home) {
    return t(
      `系统显示${reason.zh}，我不能用它办理。您可以向签发机关查询。`,
      `${reason.en} I cannot accept it. The issuing authority can tell you more.`
    );
  }

  return t(
    "系统没能确认这个证照，我不能用它办理。您可以向签发机关查询。",
    "The system could not confirm this credential, so I cannot accept it. The issuing authority can tell you more."
  );
}

function remark(v) {
  if (v.reasons[0]?.code === "is-a-receipt") {
    return t(
      "可以这样说：“这是核验回执，请您出示证照本身。”",
      "You could say: “This is a receipt. May I see the credential itself?”"
    );
  }

  if (v.result !== "not-read") {
    return t(`可以这样说：“${refusal(v)}”`, `You could say: “${refusal(v)}”`);
  }

  return t(
    "连续三次读不到，请按“无法判定”处理：不要当作有效，请对方出示实体证照。",
    "If three attempts fail, treat the result as indeterminate: do not accept the credential, and ask for the physical document."
  );
}

const fact = (name, value, note) => h("div", h("dt", name), h("dd", value, note && h("small", note)));

function dateFact(v) {
  const { credential: c, statusSince, evaluatedAt } = v;
  if (statusSince) {
    return fact(
      t("状态生效时间", "Status since"),
      when(statusSince),
      ago((new Date(evaluatedAt) - new Date(statusSince)) / 1000)
    );
  }

  const issued = c.issued && t(`${date(c.issued)}签发`, `issued ${date(c.issued)}`);
  if (c.copy?.until) {
    return fact(t("加注件有效至", "Copy expires"), when(c.copy.until));
  }

  if (!c.expires) {
    return fact(t("有效期", "Expires"), expiryNoteOf(v) ? t("不明", "unknown") : t("长期", "never"), issued);
  }

  return c.presentation
    ? fact(t("亮证码有效至", "Code expires"), when(c.expires))
    : fact(t("有效期至", "Expires"), date(c.expires), issued);
}

function facts(v) {
  const province = provinceOf(v);
  const { authority, head } = v.evidence;
  const [data, source] = authority ? [authority, v.issuer.name] : [head, province];
  const age =
    data?.ageSeconds >= 0 && !v.reasons.some((r) => r.code === "status-not-published") && ago(data.ageSeconds);
  if (isFile(v)) {
    const { format, issued, expires } = v.credential;
    return h(
      "dl.facts",
      fact(
        t("文件", "File"),
        t(`带签章的 ${format}`, `Sealed ${format}`),
        t("是什么文件，请看其内容", "open the file to see what kind of document it is")
      ),
      fact(t("盖章机构", "Sealed by"), v.issuer.name, province),
      fact(t("签章时间", "Sealed"), issued ? date(issued) : "–"),
      (v.statusSince || expires) && dateFact(v)
    );
  }

  return h(
    "dl.facts",
    fact(t("证照类型", "Type"), typeOf(v) || "–"),
    fact(t("签发机关", "Issued by"), v.issuer.name, province),
    dateFact(v),
    fact(t("状态数据", "Status data"), age || t("没有", "none"), age && t(`${source}提供`, `from ${source}`))
  );
}

// Shows who a credential says that it is from. The signer chose these names, so they stand in
// quotation marks.
function claims({ claimed: c }) {
  const quoted = (name) => name && `“${name}”`;
  const root = c.chainsToRoot
    ? t("可链至国家根证书", "Chains to a national root")
    : t("未能链至国家根证书", "Does not chain to a national root");
  return h(
    "dl.facts",
    fact(
      t("自称的签发者", "Claims to be from"),
      quoted(c.name ?? c.authority) ?? "–",
      t("无人为此担保", "not verified")
    ),
    fact(t("自称的印章", "Claimed seal"), quoted(c.seal) ?? "–", c.name && c.authority),
    fact(t("所附证书", "Attached certificate"), c.name ? root : t("没有", "none"), quoted(c.certifiedBy)),
    fact(
      t("签名", "Signature"),
      c.signed ? t("与所附证书相符", "Matches the attached certificate") : t("无法验证", "Could not be checked")
    ),
    c.lastSigner &&
      fact(t("最后的签名者", "Last signed by"), quoted(c.lastSigner), t("无人为此担保", "not verified"))
  );
}

// Says whose own code a scan may be, and which app checks it if no node can.
const candidateFact = (c) =>
  fact(
    t(c.provinceZh, c.provinceEn),
    c.name ?? t("码型不明", "unknown code format"),
    c.app && t(`请用${c.app}核验`, `check it with ${c.app}`)
  );

const stepNames = t(
  ["读取证照", "验证签名", "签发证书链", "签发机关资格", "签发权限", "格式规则", "有效期", "证照状态", "数据新鲜度"],
  [
    "Reading",
    "Signature",
    "Certificate chain",
    "Issuer's standing",
    "Permission to issue",
    "Format rules",
    "Dates",
    "Status",
    "Freshness",
  ]
);

const stepName = (step) => stepNames[step - 1] ?? t("其他检查", "Additional check");

const outcomes = {
  passed: { kind: "ok", word: t("通过", "passed") },
  failed: { kind: "no", word: t("未通过", "failed") },
  unknown: { kind: "open", word: t("不明", "was inconclusive") },
};

function details(v) {
  const row = ({ step, outcome }) => {
    const { kind, word = t("不适用或未进行", "skipped") } =
      outcomes[outcome] ?? (["skipped", "not-read"].includes(outcome) ? {} : outcomes.unknown);
    const text = v.reasons.filter((r) => r.step === step).map(sentenceOf).join(" ") || word;
    return h(
      kind ? "li" : "li.skipped",
      kind ? sign(kind, word) : h("span", "–"),
      h("span", `${step}. ${stepName(step)}`),
      h("span.muted", text)
    );
  };

  const passed = v.checks.filter((c) => c.outcome === "passed").length;
  let summary = t(`${passed} 步通过`, `${passed} steps passed`);
  if (v.result !== "valid" && v.reasons.length > 0) {
    const [{ step, outcome }] = v.reasons;
    const [name, { word }] = [stepName(step), outcomes[outcome] ?? outcomes.unknown];
    summary = t(`第 ${step} 步“${name}”${word}`, `step ${step}, “${name}”, ${word}`);
  }

  const copyButton = button(t("复制技术信息", "Copy technical details"), () =>
    copy(v) && fill(copyButton, t("已复制", "Copied"))
  );
  return h(
    "details",
    { "aria-live": "off" },
    h("summary", t("核验过程与依据 ", "Steps and evidence "), h("span.muted", summary)),
    h("ol.steps", v.checks.map(row)),
    h("p.steps.muted", evidenceOf(v)),
    h("p.steps", copyButton)
  );
}

// Copies a verdict without personal data. navigator.clipboard would need HTTPS.
function copy(v) {
  document.oncopy = (event) => {
    event.preventDefault();
    event.clipboardData.setData(
      "text/plain",
      JSON.stringify(
        v,
        (key, value) =>
          ["fields", "tags", "identifier", "counterFields", "cause", "licences", "claimed"].includes(key)
            ? undefined
            : value,
        2
      )
    );
  };

  const copied = document.execCommand("copy");
  document.oncopy = null;
  return copied;
}

function expiryLine(v) {
  const note = expiryNoteOf(v);
  return note && h("p.expiry-note", sentenceOf(note), t("", " "), textOf(note.advice));
}

const clerksPart = (v) => [
  h("h2", t("现在请", "What to do")),
  h(
    "div.do",
    instructions(v),
    expiryLine(v),
    atOnce(v),
    v.disputedSince && h("p.caution", sign("open"), h("span", disputeOf(v)))
  ),
  v.result !== "valid" && h("p.say", remark(v)),
];

/**
 * Returns the section that shows a verdict, with an array of buttons and an extra element. The
 * caller puts it into an aria-live region. now replaces what a clerk is told to do, and may be null.
 */
export function renderVerdict(v, { actions = [], extra, now = clerksPart(v) } = {}) {
  const { kind, word } = faceOf(v);
  const judged = v.result !== "not-read" && v.checks?.length > 0;
  return h(
    `section.verdict.${kind}`,
    h(
      "div.face",
      sign(kind),
      h("div", h("h1.word", word), h("p.why", explain(v))),
      h("p.at", judged ? t("核验于 ", "Checked ") : t("扫描于 ", "Scanned "), h("time", clock(v.evaluatedAt, true)))
    ),
    now && h("div.now", now),
    extra,
    v.issuer && facts(v),
    v.claimed && claims(v),
    !extra && v.candidates && h("dl.facts", v.candidates.map(candidateFact)),
    actions.length > 0 && h("div.buttons", actions),
    judged && details(v)
  );
}
