// Objections (异议): those that this office filed, and those against its credentials. The node says
// which steps the user may take.

import { sheet, table } from "../lib/components.js";
import { button, fill, h, notice, statusIcon } from "../lib/dom.js";
import { provinceName } from "../lib/shell.js";
import { formatDayAndTime, t } from "../lib/text.js";
import {
  callAPI,
  definition,
  errorNotice,
  normalizeNumber,
  queryForm,
  radioField,
  selectField,
  setFieldVisible,
  textField,
  watchForm,
} from "./form.js";

// Names of GB/T 36903. Other clients may send any name.
const itemLabels = new Map([
  ["certificateHolderName", t("持证人名称", "Holder's name")],
  ["certificateHolderCode", t("持证人号码", "Holder's ID number")],
  ["certificateNumber", t("证照编号", "Credential number")],
  ["certificateExpiringDate", t("有效期", "Expiry date")],
  ["status", t("证照状态", "Status")],
  ["other", t("其他", "Other")],
]);

// The ground of an objection without details. The issuer reads it, so it is Chinese in either
// language.
const defaultGround = "窗口核验时发现该事项与实际情况不符";

// A scan may land in a text field, and its Enter would send the next person's credential to this
// issuer.
const noScanPattern = "(?!.*[Hh][TCRtcr]1[:：]).*";

const closingHint = t("办结，须写明理由", "Closes the objection; a reason is required");

const stateInfo = {
  sending: { label: t("转送中", "Sending") },
  filed: { label: t("待受理", "Filed") },
  accepted: {
    label: t("已受理", "Accepted"),
    hint: t("各省核验时会提示有异议", "Checks in every province will show that the credential is disputed"),
  },
  refused: { label: t("不予受理", "Refused"), hint: closingHint, needsNote: true },
  checking: {
    label: t("延期核查", "Extended review"),
    hint: t("情况复杂，延长办理期限", "Extends the deadline for a complex case"),
  },
  corrected: {
    label: t("已更正", "Corrected"),
    hint: t("办结，须先在“证照状态”声明变更", "Closes the objection; first supersede the credential on the Credential status page"),
  },
  upheld: { label: t("维持原证照", "Credential upheld"), hint: closingHint, needsNote: true },
  unsettled: { label: t("无法核实", "Inconclusive"), hint: closingHint, needsNote: true },
};

const stateLabel = (state) => stateInfo[state]?.label ?? state;

const itemLabel = (objection) => itemLabels.get(objection.claim.item) ?? objection.claim.item;

const renderDeadline = (objection) =>
  objection.due && [
    t(`${formatDayAndTime(objection.due)} 前`, `by ${formatDayAndTime(objection.due)}`),
    objection.overdue && h("b.nowrap", " ", statusIcon("no"), t(" 已逾期", " overdue")),
    objection.holidaysUnknown &&
      h(
        "small.muted",
        t("（未配置该年节假日，期限可能偏早）", " (the actual deadline may be later, because that year's holidays are not configured)")
      ),
  ];

/** Returns the list without an id, the form for the id "new", and otherwise one objection. */
export async function objectionsScreen(id) {
  if (id === "new") {
    return h("div.two", filingForm(null, callAPI, (objection) => (location.hash = `objections=${objection.id}`)));
  }

  if (id) {
    return showObjection(h("div"), await callAPI(`objections/${id}`));
  }

  return [
    h("div.buttons", h("a.button.primary", { href: "#objections=new" }, t("提出异议", "File an objection"))),
    await showList(h("div"), []),
  ];
}

async function showList(element, loadedObjections, cursor) {
  const page = await callAPI(cursor ? `objections?before=${encodeURIComponent(cursor)}` : "objections");
  const objections = [...loadedObjections, ...page.objections];
  const renderRow = (objection) => [
    h("a", { href: `#objections=${objection.id}` }, itemLabel(objection), " …", objection.id.slice(-6)),
    `${provinceName(objection.from)} → ${provinceName(objection.home)}`,
    [stateLabel(objection.state), objection.next?.length > 0 && h("b", t("，待本机关处理", ", awaiting your action"))],
    renderDeadline(objection) ?? "–",
  ];
  const loadMore = () => showList(element, objections, page.next).catch((error) => element.append(errorNotice(error)));
  return fill(
    element,
    sheet(
      t("已提出和已收到的异议", "Filed and received"),
      t("按时间倒序", "Newest first"),
      objections.length > 0
        ? table(
            [t("事项", "Item"), t("提出地 → 签发地", "Filed in → issued in"), t("进展", "State"), t("办理期限", "Due")],
            objections.map(renderRow)
          )
        : !page.next && h("p.pad.muted", t("暂无异议。", "There are no objections.")),
      page.next && h("p.pad", button(t("更早的异议", "Earlier objections"), loadMore))
    )
  );
}

/**
 * Returns the form that files an objection through callAPI, and then calls onFiled. It has a field
 * for the identifier unless one is given.
 */
export function filingForm(identifier, callAPI, onFiled) {
  let idempotencyKey; // The key changes only when the form does, so that a retry cannot file a duplicate.
  const [form, answerArea] = queryForm(
    [
      !identifier && textField("identifier", t("证照标识", "Identifier")),
      radioField("item", t("有误的事项", "Incorrect item"), [...itemLabels]),
      textField("ground", t("补充说明", "Details"), {
        maxlength: 500,
        pattern: noScanPattern,
        hint: t("选“其他”时必填。请勿填写姓名和证件号码。", "Required only if you choose “Other”. Do not include names or ID numbers."),
      }),
    ],
    t("提交给签发机关", "Send to the issuer"),
    async ({ item, ground, ...values }, resultArea) => {
      const claim = {
        identifier: identifier ?? normalizeNumber(values.identifier),
        item,
        ground: ground || defaultGround,
      };
      const objection = await callAPI("objections", claim, { "Idempotency-Key": idempotencyKey });
      if (resultArea.isConnected) {
        onFiled(objection);
      }
    }
  );
  watchForm(form, () => {
    idempotencyKey = crypto.getRandomValues(new Uint32Array(4)).join("-");
    form.elements.ground.required = new FormData(form).get("item") === "other";
  });

  return [form, answerArea];
}

function showObjection(element, objection) {
  const refresh = () =>
    callAPI(`objections/${objection.id}`).then(
      (updatedObjection) => showObjection(element, updatedObjection),
      (error) => element.prepend(errorNotice(error))
    );
  const renderStep = (step) =>
    h(
      "li",
      h("b", stateLabel(step.state)),
      h("span", formatDayAndTime(step.time)),
      step.note && h("p", step.note),
      step.successor && h("p", t("新证照 ", "Replaced by "), h("code", step.successor))
    );
  return fill(
    element,
    objection.reason &&
      notice(
        "open",
        objection.reason === "not-found"
          ? t("发证省没有该证照的记录。", "The home province has no record of this credential.")
          : t(
              `上次连接发证省失败（${objection.reason}）。`,
              `The last attempt to contact the home province failed (${objection.reason}).`
            )
      ),
    objection.flagPending && flagNotice(objection.id),
    h(
      "div.two",
      h(
        "div",
        sheet(
          t(objection.zh, objection.en),
          "",
          h(
            "div.pad",
            h(
              "dl.pairs",
              definition(t("证照标识", "Identifier"), h("code", objection.claim.identifier)),
              definition(t("事项", "Item"), itemLabel(objection)),
              definition(t("理由", "Grounds"), objection.claim.ground),
              definition(t("证据摘要", "Evidence"), objection.claim.evidence),
              definition(
                t("提出方", "Filed by"),
                `${provinceName(objection.from)} ${objection.filer === "holders" ? t("持证人", "holder") : objection.filer}`
              ),
              definition(t("签发机关", "Issuer"), `${provinceName(objection.home)} ${objection.issuer}`),
              definition(t("办理期限", "Due"), renderDeadline(objection)),
              definition(t("异议编号", "Number"), h("code", objection.id))
            ),
            button(t("刷新", "Refresh"), refresh)
          )
        )
      ),
      h(
        "div",
        objection.next?.length > 0 &&
          decisionForm(objection, (updatedObjection) => showObjection(element, updatedObjection)),
        objection.steps.length > 0 &&
          sheet(
            t("办理记录", "History"),
            t("按时间倒序", "Newest first"),
            h("ol.story", objection.steps.map(renderStep).reverse())
          )
      )
    )
  );
}

// Creates a notice that removes itself once the status log has the flag.
function flagNotice(id) {
  const element = notice("open", t("正在更新向各省显示的异议标记。", "Updating the dispute flag that other provinces see."));

  async function poll() {
    const objection = element.isConnected && (await callAPI(`objections/${id}`).catch(() => ({ flagPending: true })));
    if (objection.flagPending) {
      setTimeout(poll, 5000);
    } else {
      element.remove();
    }
  }

  setTimeout(poll, 1000);
  return element;
}

function decisionForm(objection, onDone) {
  const [form, answerArea] = queryForm(
    [
      radioField(
        "state",
        t("处理结果", "Decision"),
        objection.next.map((name) => [name, stateLabel(name), stateInfo[name]?.hint])
      ),
      textField("successor", t("新证照的标识", "Identifier of the new credential")),
      textField("note", t("说明", "Note"), {
        maxlength: 500,
        hint: t("提出方可见。", "Visible to whoever filed the objection."),
      }),
    ],
    t("提交处理结果", "Record the decision"),
    async ({ state, note, successor }) => {
      onDone(
        await callAPI(`objections/${objection.id}/steps`, {
          state,
          note: note || undefined,
          successor: successor && normalizeNumber(successor),
        })
      );
    }
  );
  watchForm(form, () => {
    const state = new FormData(form).get("state");
    setFieldVisible(form.elements.successor, state === "corrected");
    form.elements.note.required = Boolean(stateInfo[state]?.needsNote);
  });

  return [form, answerArea];
}
