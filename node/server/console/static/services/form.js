// The forms of the services page, and the answers beside them.

import { api } from "../lib/api.js";
import { field } from "../lib/components.js";
import { fill, h, notice, statusIcon } from "../lib/dom.js";
import { fetchWithSession } from "../lib/session.js";
import { t } from "../lib/text.js";

/**
 * Calls the API below /v1/. It posts json, if given. It never retries, because a query can spend a
 * code or a quota.
 */
export const callAPI = (path, json, headers) =>
  api(`../v1/${path}`, { json, headers, send: fetchWithSession, timeout: 30_000 });

/** Removes spaces and full-width forms from a typed number. */
export const normalizeNumber = (text) => text.normalize("NFKC").replace(/\s/g, "");

/** Creates a text field, which is required by default. */
export const textField = (id, label, { hint, ...attributes } = {}) =>
  field(label, h("input", { id, name: id, type: "text", required: true, spellcheck: "false", ...attributes }), hint);

/** Creates the optional fields that some licence stores require. matterOf reads them. */
export const matterFields = () =>
  h(
    "details",
    h("summary", t("事项和办件（部分省份要求填写）", "Service item and case (required by some provinces)")),
    textField("matterCode", t("事项编码", "Service item code"), { required: false }),
    textField("matterName", t("事项名称", "Service item name"), { required: false }),
    textField("case", t("办件编号", "Case number"), { required: false })
  );

/** Returns the members of a query that matterFields holds. */
export const matterOf = (values) => ({
  matter:
    values.matterCode || values.matterName
      ? { code: values.matterCode || undefined, name: values.matterName || undefined }
      : undefined,
  case: values.case || undefined,
});

/** Creates a required list of [value, text] pairs. */
export const selectField = (id, label, options) =>
  field(
    label,
    h("select", { id, name: id, required: true }, options.map(([value, text]) => h("option", { value }, text)))
  );

/** Creates radio buttons from [value, label, hint] triples. */
export const radioField = (name, legend, choices, selectedValue) =>
  h(
    "fieldset.field",
    h("legend", legend),
    choices.map(([value, label, hint]) =>
      h(
        "div.choice",
        h("input", { type: "radio", name, id: value, value, required: true, checked: value === selectedValue }),
        h("label", { for: value }, label),
        hint && h("span", hint)
      )
    )
  );

/** Shows a text field, or hides it and leaves it out of its form. */
export function setFieldVisible(input, isVisible) {
  input.disabled = input.parentElement.hidden = !isVisible;
}

/** Creates a term and its value, or nothing without a value. */
export const definition = (term, value) => (value ? [h("dt", term), h("dd", value)] : null);

/** Creates the sheet for an answer. kind selects its icon. */
export const answerSheet = (kind, title, detail, ...children) =>
  h("section.sheet.pad", h("div.state", statusIcon(kind), h("div", h("h2", title), h("p", detail))), children);

/** Creates the term and value that show a query's ID. */
export const queryIDDefinition = ({ id }) => definition(t("查询编号", "Query ID"), id && h("span.mono.small", id));

/** Creates the sheet for an outcome other than answered. */
export const unansweredSheet = (answer) =>
  answerSheet(
    "open",
    answer.outcome === "try-later" ? t("请稍后再试", "Try again later") : t("办理未成功", "The request could not be completed"),
    t(answer.zh, answer.en),
    h("dl.pairs", queryIDDefinition(answer))
  );

/** Creates the notice for an APIError. It throws any other error. */
export function errorNotice(error) {
  if (error.status === undefined) {
    throw error;
  }

  if (error.status === 0 || error.status >= 500) {
    return notice("open", t("节点未返回结果，请重试。", "The node did not return a result. Try again."));
  }

  return notice("no", t("节点拒绝了请求：", "The node rejected the request: "), error.message);
}

/**
 * Creates a form and the region for its answer. On submission it calls send(values, resultArea),
 * which fills resultArea. Editing the form detaches that element, so an answer never appears beside
 * other values.
 */
export function queryForm(fields, submitLabel, send) {
  const answerArea = h("div.answer", { "aria-live": "polite" });
  let pendingResultArea;

  async function onsubmit(event) {
    event.preventDefault();
    if (pendingResultArea?.isConnected) {
      return;
    }

    const resultArea = (pendingResultArea = h("div", h("p.muted", t("正在发送…", "Sending…"))));
    const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, value.trim()]));
    fill(answerArea, resultArea);
    await send(values, resultArea).catch((error) => fill(resultArea, errorNotice(error)));
    if (pendingResultArea === resultArea) {
      pendingResultArea = null;
    }

    resultArea.scrollIntoView({ block: "nearest" });
  }

  const clear = () => fill(answerArea);
  const form = h(
    "form",
    { autocomplete: "off", onsubmit, oninput: clear, onreset: clear },
    fields,
    h("div.buttons", h("button.button.primary", submitLabel), h("button.button", { type: "reset" }, t("清空", "Clear")))
  );
  return [form, answerArea];
}

/**
 * Calls update now and after each change of a form. A reset changes the values only after its event.
 */
export function watchForm(form, update) {
  form.addEventListener("input", update);
  form.addEventListener("reset", () => setTimeout(update));
  update();
}
