// Asks the home province whether a name and a citizen's number belong together.

import { fill, h } from "../lib/dom.js";
import { node, provinceName } from "../lib/shell.js";
import { t, workstationPurpose } from "../lib/text.js";
import {
  answerSheet,
  callAPI,
  matterFields,
  matterOf,
  normalizeNumber,
  queryForm,
  queryIDDefinition,
  selectField,
  textField,
  unansweredSheet,
} from "./form.js";

const inconclusiveAdvice = t(
  "这不代表身份有问题，请查验实体证件。",
  "This does not mean that anything is wrong with the person's identity. Ask for their ID card."
);

const matchMessages = {
  same: [
    "ok",
    t("一致", "Match"),
    t(
      "姓名与号码相符。仍请核对办事人是否为本人。",
      "The name and number match. You still need to check that they belong to the person in front of you."
    ),
  ],
  different: [
    "no",
    t("不一致", "No match"),
    t(
      "姓名与号码不符。请核对输入，尝试次数有限。",
      "The name and number do not match. Check what you entered, because the number of attempts is limited."
    ),
  ],
  "not-found": ["open", t("该省没有记录", "Not found in that province"), inconclusiveAdvice],
  "cannot-tell": ["open", t("无法判定", "Cannot be determined"), inconclusiveAdvice],
};

/** Returns the content of the screen. */
export async function identityScreen() {
  const provinces = (node.state ?? (await callAPI("node"))).provinces.map(({ province }) => [
    province,
    provinceName(province),
  ]);
  return [
    h(
      "p.lead.muted",
      t(
        "仅返回是否一致，不返回个人信息。当事人可查看本次核验记录。",
        "The response does not contain personal data. The person can see that you made this check."
      )
    ),
    h(
      "div.two",
      queryForm(
        [
          selectField("province", t("发证省", "Issuing province"), [["", t("请选择", "Choose")], ...provinces]),
          textField("name", t("姓名", "Name")),
          textField("number", t("公民身份号码", "Citizen ID number")),
          textField("purpose", t("用途", "Purpose"), { maxlength: 200, value: workstationPurpose() }),
          matterFields(),
        ],
        t("比对", "Compare"),
        checkIdentity
      )
    ),
  ];
}

async function checkIdentity(values, resultArea) {
  const { province, name, purpose } = values;
  const answer = await callAPI("identity-checks", {
    province,
    name,
    purpose,
    number: normalizeNumber(values.number).toUpperCase(),
    ...matterOf(values),
  });
  const match = answer.outcome === "answered" && matchMessages[answer.match];
  fill(resultArea, match ? answerSheet(...match, h("dl.pairs", queryIDDefinition(answer))) : unansweredSheet(answer));
}
