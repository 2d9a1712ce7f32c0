// Finds a person's licences of one type in a province. Each hit leads on to a copy or an objection.

import { $, button, fill, h, notice } from "../lib/dom.js";
import { node, provinceName } from "../lib/shell.js";
import { workstationPurpose, t } from "../lib/text.js";
import { typeNames } from "../lib/types.js";
import { startFollowUp } from "./followup.js";
import {
  answerSheet,
  ask,
  listField,
  matterFields,
  matterOf,
  plain,
  queryForm,
  queryNumber,
  showField,
  textField,
  unanswered,
  watch,
} from "./form.js";

// Returns the types that a province's trust list grants, each with its name or else that of an
// issuer. They are only suggestions, so nothing is verified.
async function listedTypes(province, names) {
  try {
    const { payload } = await ask(`trust-lists/${province}`);
    const { anchors } = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(payload), (c) => c.charCodeAt(0))));
    return anchors.flatMap((a) =>
      a.credentialTypes
        .filter((code) => code.length === 21)
        .map((code) => [code, names.get(code) ?? `${a.name} · ${code}`])
    );
  } catch {
    return [];
  }
}

/** Returns the content of the screen. */
export async function searchScreen() {
  const state = node.state ?? (await ask("node"));
  const names = await typeNames();
  const [form, answer] = queryForm(
    [
      listField("province", t("签发省", "Issuing province"), [
        ["", t("请选择", "Choose")],
        ...state.provinces.map(({ province }) => [province, provinceName(province)]),
      ]),
      listField("type", t("证照类型", "Type"), []),
      textField("typeCode", t("证照类型代码", "Type code")),
      textField("name", t("姓名", "Name")),
      textField("number", t("公民身份号码", "Citizen ID number")),
      textField("purpose", t("用途", "Purpose"), { maxlength: 200, value: workstationPurpose() }),
      matterFields(),
    ],
    t("查找", "Search"),
    (values, result) => send(values, result, names)
  );
  const { province, type, typeCode } = form.elements;

  function offer(listed) {
    const chosen = type.value;
    const types = new Map([["", t("请选择", "Choose")], ...listed, ["other", t("其他类型", "Other type")]]);
    fill(type, [...types].map(([value, text]) => h("option", { value }, text)));
    type.value = types.has(chosen) ? chosen : "";
  }

  offer([]);
  province.onchange = async ({ target: { value } }) => {
    const listed = value ? await listedTypes(value, names) : [];
    if (province.value === value) {
      offer(listed);
    }
  };

  watch(form, () => showField(typeCode, type.value === "other"));
  return [
    h(
      "p.lead.muted",
      t(
        "签发省须已授予本单位查找权限。持证人能看到这次查找。",
        "Your office needs permission from the home province to search. The holder can see that you searched."
      )
    ),
    h("div.two", form, answer),
  ];
}

async function send(values, result, names) {
  const { province, name, purpose } = values;
  const type = plain(values.typeCode ?? values.type).toUpperCase();
  const common = { province, purpose, ...matterOf(values) };
  const a = await ask("queries", {
    ...common,
    operation: "search",
    type,
    holder: { name, number: plain(values.number).toUpperCase() },
  });
  if (a.outcome === "answered" && a.found) {
    return fill(result, hits(a, { ...common, holder: name, typeName: names.get(type) ?? type }));
  }

  fill(
    result,
    a.outcome === "not-found" ? nothingFound(a) : a.reason === "right-needed" ? noRight(province) : unanswered(a)
  );
}

const nothingFound = (a) =>
  answerSheet(
    "open",
    t("没有找到", "Nothing found"),
    t(
      "该省没有姓名和号码都相符的此类证照。请核对输入，尝试次数有限。",
      "That province has no licence of this type with this name and number. Check what you entered, because the number of attempts is limited."
    ),
    h("dl.pairs", queryNumber(a))
  );

const noRight = (province) =>
  answerSheet(
    "open",
    t("本单位没有查找权限", "Your office does not have permission to search"),
    t(
      `${provinceName(province)}没有授权本单位查找此类证照。请持证人出示证照，在核验页继续办理。`,
      `${provinceName(province)} has not authorised your office to search for this type of licence. Ask the holder to show the licence, and continue on the Check page.`
    )
  );

function hits(a, common) {
  const row = ({ identifier, name }) => {
    const place = h("div");
    const licence = { ...common, identifier, typeName: name || common.typeName };
    const start = (kind) => () => {
      for (const other of document.querySelectorAll(".follow-up:not(.pending)")) {
        other.remove();
      }

      if (!place.firstChild) {
        fill(place, startFollowUp(kind, licence, () => ask));
      }

      $("h2", place).focus();
    };

    return h(
      "li",
      h("h3", licence.typeName),
      h("p", h("code.small", identifier)),
      identifier.startsWith("1.2.156.3005.2.")
        ? h(
            "div.buttons",
            button(t("调取加注件", "Get a copy"), start("copy")),
            button(t("提出异议", "File an objection"), start("object"))
          )
        : h(
            "p.muted",
            t(
              "此证照没有证照标识，不能调取加注件或提出异议。",
              "This licence has no identifier, so you cannot request a copy or file an objection."
            )
          ),
      place
    );
  };

  const count = a.found.length;
  return answerSheet(
    "paper",
    t(`找到 ${count} 份`, `${count} found`),
    t("找到不代表目前有效。", "A licence that appears here is not necessarily in force."),
    a.match === "cannot-tell" &&
      notice(
        "open",
        t(
          "号码相符，但姓名无法比对（可能含生僻字，或被隐去）。请对照实体证件核对姓名。",
          "The number matches, but the name could not be compared. It may be masked or contain a rare character. Compare the name with the holder's ID card."
        )
      ),
    h("ul.hits", a.found.map(row)),
    h("dl.pairs", queryNumber(a))
  );
}
