// Finds a person's licences of one type in a province. From each result, the clerk can request a
// copy or file an objection.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { node, provinceName } from "../lib/shell.js";
import { t, workstationPurpose } from "../lib/text.js";
import { fetchTypeNames } from "../lib/types.js";
import { startFollowUp } from "./followup.js";
import {
  answerSheet,
  callAPI,
  matterFields,
  matterOf,
  normalizeNumber,
  queryForm,
  queryIDDefinition,
  selectField,
  setFieldVisible,
  textField,
  unansweredSheet,
  watchForm,
} from "./form.js";

// Returns the types that a province's trust list grants, each with its name or else that of an
// issuer. They are only suggestions, so nothing is verified.
async function fetchGrantedTypes(province, typeNames) {
  try {
    const { types } = await callAPI(`trust-lists/${province}/types`);
    return types
      .filter(({ code }) => code.length === 21)
      .map(({ code, issuer }) => [code, typeNames.get(code) ?? `${issuer} · ${code}`]);
  } catch {
    return [];
  }
}

/** Returns the content of the screen. */
export async function searchScreen() {
  const state = node.state ?? (await callAPI("node"));
  const typeNames = await fetchTypeNames();
  const [form, answerArea] = queryForm(
    [
      selectField("province", t("发证省", "Issuing province"), [
        ["", t("请选择", "Choose")],
        ...state.provinces.map(({ province }) => [province, provinceName(province)]),
      ]),
      selectField("type", t("证照类型", "Type"), []),
      textField("typeCode", t("证照类型代码", "Type code")),
      textField("name", t("姓名", "Name")),
      textField("number", t("公民身份号码", "Citizen ID number")),
      textField("purpose", t("用途", "Purpose"), { maxlength: 200, value: workstationPurpose() }),
      matterFields(),
    ],
    t("查找", "Search"),
    (values, resultArea) => searchLicences(values, resultArea, typeNames)
  );
  const { province, type, typeCode } = form.elements;

  function setTypeOptions(grantedTypes) {
    const selectedType = type.value;
    const types = new Map([["", t("请选择", "Choose")], ...grantedTypes, ["other", t("其他类型", "Other type")]]);
    fill(type, [...types].map(([value, text]) => h("option", { value }, text)));
    type.value = types.has(selectedType) ? selectedType : "";
  }

  setTypeOptions([]);
  province.onchange = async ({ target: { value } }) => {
    const grantedTypes = value ? await fetchGrantedTypes(value, typeNames) : [];
    if (province.value === value) {
      setTypeOptions(grantedTypes);
    }
  };

  watchForm(form, () => setFieldVisible(typeCode, type.value === "other"));
  return [
    h(
      "p.lead.muted",
      t(
        "发证省须已授予本单位查找权限。持证人可查看本次查找记录。",
        "Your office needs permission from the home province to search. The holder can see that you searched."
      )
    ),
    h("div.two", form, answerArea),
  ];
}

async function searchLicences(values, resultArea, typeNames) {
  const { province, name, purpose } = values;
  const type = normalizeNumber(values.typeCode ?? values.type).toUpperCase();
  const sharedFields = { province, purpose, ...matterOf(values) };
  const answer = await callAPI("queries", {
    ...sharedFields,
    operation: "search",
    type,
    holder: { name, number: normalizeNumber(values.number).toUpperCase() },
  });
  if (answer.outcome === "answered" && answer.found) {
    return fill(
      resultArea,
      resultsSheet(answer, { ...sharedFields, holder: name, typeName: typeNames.get(type) ?? type })
    );
  }

  fill(
    resultArea,
    answer.outcome === "not-found"
      ? notFoundSheet(answer)
      : answer.reason === "right-needed" ? permissionDeniedSheet(province) : unansweredSheet(answer)
  );
}

const notFoundSheet = (answer) =>
  answerSheet(
    "open",
    t("没有找到", "Nothing found"),
    t(
      "该省没有姓名和号码都相符的此类证照。请核对输入，尝试次数有限。",
      "That province has no licence of this type with this name and number. Check what you entered, because the number of attempts is limited."
    ),
    h("dl.pairs", queryIDDefinition(answer))
  );

const permissionDeniedSheet = (province) =>
  answerSheet(
    "open",
    t("本单位没有查找权限", "Your office does not have permission to search"),
    t(
      `${provinceName(province)}未授权本单位查找此类证照。请持证人出示证照，在核验页继续办理。`,
      `${provinceName(province)} has not authorised your office to search for this type of licence. Ask the holder to show the licence, and continue on the Check page.`
    )
  );

function resultsSheet(answer, sharedFields) {
  const renderLicence = ({ identifier, name }) => {
    const followUpArea = h("div");
    const licence = { ...sharedFields, identifier, typeName: name || sharedFields.typeName };
    const followUpHandler = (kind) => () => {
      for (const other of document.querySelectorAll(".follow-up:not(.pending)")) {
        other.remove();
      }

      if (!followUpArea.firstChild) {
        fill(followUpArea, startFollowUp(kind, licence, () => callAPI));
      }

      $("h2", followUpArea).focus();
    };

    return h(
      "li",
      h("h3", licence.typeName),
      h("p", h("code.small", identifier)),
      identifier.startsWith("1.2.156.3005.2.")
        ? h(
            "div.buttons",
            button(t("调取加注件", "Get a copy"), followUpHandler("copy")),
            button(t("提出异议", "File an objection"), followUpHandler("object"))
          )
        : h(
            "p.muted",
            t(
              "此证照没有证照标识，不能调取加注件或提出异议。",
              "This licence has no identifier, so you cannot request a copy or file an objection."
            )
          ),
      followUpArea
    );
  };

  const count = answer.found.length;
  return answerSheet(
    "paper",
    t(`找到 ${count} 份`, `${count} found`),
    t("找到不代表目前有效。", "A licence that appears here is not necessarily in force."),
    answer.match === "cannot-tell" &&
      notice(
        "open",
        t(
          "号码相符，但姓名无法比对（可能含生僻字，或被隐去）。请对照实体证件核对姓名。",
          "The number matches, but the name could not be compared. It may be masked or contain a rare character. Compare the name with the holder's ID card."
        )
      ),
    h("ul.hits", answer.found.map(renderLicence)),
    h("dl.pairs", queryIDDefinition(answer))
  );
}
