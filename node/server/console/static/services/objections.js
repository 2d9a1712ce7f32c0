// Objections (异议): those that this office filed, and those against its credentials. The node says
// which steps the user may take.

import { button, fill, h, notice, sign } from "../lib/dom.js";
import { sheet, table } from "../lib/parts.js";
import { provinceName } from "../lib/shell.js";
import { t, when } from "../lib/text.js";
import { ask, choiceField, failure, listField, pair, plain, queryForm, showField, textField, watch } from "./form.js";

// Names of GB/T 36903. Other clients may send any name.
const items = new Map([
  ["certificateHolderName", t("持证人名称", "Holder's name")],
  ["certificateHolderCode", t("持证人号码", "Holder's ID number")],
  ["certificateNumber", t("证照编号", "Credential number")],
  ["certificateExpiringDate", t("有效期", "Expiry date")],
  ["status", t("证照状态", "Status")],
  ["other", t("其他", "Other")],
]);

// The ground of an objection without details. The issuer reads it, so it is Chinese in either
// language.
const usualGround = "窗口核验时发现该事项与实际情况不符";

// A scan may land in a text field, and its Enter would send the next person's credential to this
// issuer.
const noScan = "(?!.*[Hh][TCRtcr]1[:：]).*";

const closes = t("办结，须写明理由", "Closes the objection; a reason is required");

const states = {
  sending: { word: t("转送中", "Sending") },
  filed: { word: t("待受理", "Filed") },
  accepted: {
    word: t("已受理", "Accepted"),
    hint: t("各省核验时会提示有异议", "Checks in every province will show that the credential is disputed"),
  },
  refused: { word: t("不予受理", "Refused"), hint: closes, needsNote: true },
  checking: {
    word: t("延期核查", "Extended review"),
    hint: t("情况复杂，延长办理期限", "Extends the deadline for a complex case"),
  },
  corrected: {
    word: t("已更正", "Corrected"),
    hint: t("办结，须先在“证照状态”声明变更", "Closes the objection; first supersede the credential on the Credential status page"),
  },
  upheld: { word: t("维持原证照", "Credential upheld"), hint: closes, needsNote: true },
  unsettled: { word: t("无法核实", "Inconclusive"), hint: closes, needsNote: true },
};

const wordOf = (state) => states[state]?.word ?? state;

const itemOf = (o) => items.get(o.claim.item) ?? o.claim.item;

const dueOf = (o) =>
  o.due && [
    t(`${when(o.due)} 前`, `by ${when(o.due)}`),
    o.overdue && h("b.nowrap", " ", sign("no"), t(" 已逾期", " overdue")),
    o.holidaysUnknown &&
      h(
        "small.muted",
        t("（未配置该年节假日，期限可能偏早）", " (the actual deadline may be later, because that year's holidays are not configured)")
      ),
  ];

/** Returns the list without an id, the form for the id "new", and otherwise one objection. */
export async function objectionsScreen(id) {
  if (id === "new") {
    return h("div.two", filingForm(null, ask, (o) => (location.hash = `objections=${o.id}`)));
  }

  if (id) {
    return showObjection(h("div"), await ask(`objections/${id}`));
  }

  return [
    h("div.buttons", h("a.button.first", { href: "#objections=new" }, t("提出异议", "File an objection"))),
    await showList(h("div"), []),
  ];
}

async function showList(element, earlier, before) {
  const page = await ask(before ? `objections?before=${encodeURIComponent(before)}` : "objections");
  const all = [...earlier, ...page.objections];
  const row = (o) => [
    h("a", { href: `#objections=${o.id}` }, itemOf(o), " …", o.id.slice(-6)),
    `${provinceName(o.from)} → ${provinceName(o.home)}`,
    [wordOf(o.state), o.next?.length > 0 && h("b", t("，待本机关处理", ", awaiting your action"))],
    dueOf(o) ?? "–",
  ];
  const more = () => showList(element, all, page.next).catch((error) => element.append(failure(error)));
  return fill(
    element,
    sheet(
      t("提出的和收到的", "Filed and received"),
      t("最近的在上面", "Newest first"),
      all.length > 0
        ? table(
            [t("事项", "Item"), t("提出地 → 签发地", "Filed in → issued in"), t("进展", "State"), t("办理期限", "Due")],
            all.map(row)
          )
        : !page.next && h("p.pad.muted", t("没有异议。", "There are no objections.")),
      page.next && h("p.pad", button(t("更早的异议", "Earlier objections"), more))
    )
  );
}

/**
 * Returns the form that files an objection with ask, and then calls onFiled. It has a field for the
 * identifier unless one is given.
 */
export function filingForm(identifier, ask, onFiled) {
  let key; // stays the same until the text changes, so that a retry files nothing twice
  const [form, answer] = queryForm(
    [
      !identifier && textField("identifier", t("证照标识", "Identifier")),
      choiceField("item", t("有误的事项", "Incorrect item"), [...items]),
      textField("ground", t("补充说明", "Details"), {
        maxlength: 500,
        pattern: noScan,
        hint: t("选“其他”时必填。不要写姓名和号码。", "Required only if you choose “Other”. Do not include names or ID numbers."),
      }),
    ],
    t("提交给签发机关", "Send to the issuer"),
    async ({ item, ground, ...typed }, result) => {
      const claim = { identifier: identifier ?? plain(typed.identifier), item, ground: ground || usualGround };
      const o = await ask("objections", claim, { "Idempotency-Key": key });
      if (result.isConnected) {
        onFiled(o);
      }
    }
  );
  watch(form, () => {
    key = crypto.getRandomValues(new Uint32Array(4)).join("-");
    form.elements.ground.required = new FormData(form).get("item") === "other";
  });

  return [form, answer];
}

function showObjection(element, o) {
  const refresh = () =>
    ask(`objections/${o.id}`).then((next) => showObjection(element, next), (error) => element.prepend(failure(error)));
  const step = (s) =>
    h(
      "li",
      h("b", wordOf(s.state)),
      h("span", when(s.time)),
      s.note && h("p", s.note),
      s.successor && h("p", t("新证照 ", "Replaced by "), h("code", s.successor))
    );
  return fill(
    element,
    o.reason &&
      notice(
        "open",
        o.reason === "not-found"
          ? t("签发省没有这个证照。", "The home province has no record of this credential.")
          : t(
              `上次联系签发省没有成功（${o.reason}）。`,
              `The last attempt to contact the home province failed (${o.reason}).`
            )
      ),
    o.flagPending && flagNotice(o.id),
    h(
      "div.two",
      h(
        "div",
        sheet(
          t(o.zh, o.en),
          "",
          h(
            "div.pad",
            h(
              "dl.pairs",
              pair(t("证照标识", "Identifier"), h("code", o.claim.identifier)),
              pair(t("事项", "Item"), itemOf(o)),
              pair(t("理由", "Grounds"), o.claim.ground),
              pair(t("证据摘要", "Evidence"), o.claim.evidence),
              pair(
                t("提出方", "Filed by"),
                `${provinceName(o.from)} ${o.filer === "holders" ? t("持证人", "holder") : o.filer}`
              ),
              pair(t("签发机关", "Issuer"), `${provinceName(o.home)} ${o.issuer}`),
              pair(t("办理期限", "Due"), dueOf(o)),
              pair(t("异议编号", "Number"), h("code", o.id))
            ),
            button(t("刷新", "Refresh"), refresh)
          )
        )
      ),
      h(
        "div",
        o.next?.length > 0 && stepForm(o, (next) => showObjection(element, next)),
        o.steps.length > 0 &&
          sheet(t("办理记录", "History"), t("最近的在上面", "Newest first"), h("ol.story", o.steps.map(step).reverse()))
      )
    )
  );
}

// Creates a notice that removes itself once the status log has the flag.
function flagNotice(id) {
  const element = notice("open", t("正在更新各省看到的异议标记。", "Updating the dispute flag that other provinces see."));

  async function poll() {
    const o = element.isConnected && (await ask(`objections/${id}`).catch(() => ({ flagPending: true })));
    if (o.flagPending) {
      setTimeout(poll, 5000);
    } else {
      element.remove();
    }
  }

  setTimeout(poll, 1000);
  return element;
}

function stepForm(o, onDone) {
  const [form, answer] = queryForm(
    [
      choiceField("state", t("处理为", "Decision"), o.next.map((name) => [name, wordOf(name), states[name]?.hint])),
      textField("successor", t("新证照的标识", "Identifier of the new credential")),
      textField("note", t("说明", "Note"), {
        maxlength: 500,
        hint: t("提出方能看到。", "Visible to whoever filed the objection."),
      }),
    ],
    t("提交处理结果", "Record the decision"),
    async ({ state, note, successor }) => {
      onDone(
        await ask(`objections/${o.id}/steps`, {
          state,
          note: note || undefined,
          successor: successor && plain(successor),
        })
      );
    }
  );
  watch(form, () => {
    const state = new FormData(form).get("state");
    showField(form.elements.successor, state === "corrected");
    form.elements.note.required = Boolean(states[state]?.needsNote);
  });

  return [form, answer];
}
