// Which members issue each type of credential, starting with the ten that all should recognize.

import { count, headline, scrolling, sheet } from "../lib/dashboard.js";
import { fill, h } from "../lib/dom.js";
import { placeName } from "../lib/provinces.js";
import { t } from "../lib/text.js";
import { get, muted, nothing, part, say } from "./parts.js";

const maxRows = 50; // The catalogue can have 2,048 types, and each takes a cell for every member.

const marks = {
  issues: ["yes", "●", t("签发", "issues this type")],
  opened: ["yes", "○", t("签发，并已开放这一敏感类型", "issues this sensitive type and has opened access to it")],
  not: ["", "·", t("不签发", "does not issue this type")],
  unknown: ["missing", "?", t("本节点没有它的信任清单", "trust list not available on this node")],
};

function row(members, name, { issuedIn = [], openedIn = [] }) {
  const cell = ({ code, known }) => {
    const issues = openedIn.includes(code) ? marks.opened : marks.issues;
    const [kind, mark, title] = issuedIn.includes(code) ? issues : known ? marks.not : marks.unknown;
    return h(`td.${kind}`, { title }, mark);
  };

  return { name, cells: [h("td.total", `${issuedIn.length} / ${members.length}`), members.map(cell)] };
}

const shortName = (m) => placeName(m.code) ?? t(m.nameZh, m.nameEn);

/** Creates a table with a column for each member. A row is { name, cells }. */
const table = (label, members, rows) =>
  scrolling(
    label,
    h(
      "table.matrix",
      h(
        "thead",
        h(
          "tr",
          h("th", { scope: "col" }, t("证照", "Credential")),
          h("th", { scope: "col" }, t("签发的成员", "Issued by")),
          members.map((m) => h("th.member", { scope: "col" }, h("span", shortName(m))))
        )
      ),
      h("tbody", rows.map(({ name, cells }) => h("tr", h("th", { scope: "row" }, name), cells)))
    )
  );

const legend = () =>
  h(
    "p.key",
    Object.values(marks).map(([kind, mark, meaning]) => h("span", h(`span.sample.${kind}`, mark), " ", meaning))
  );

function kindRow(members, kind) {
  if (kind.types.length > 0) {
    return row(members, say(kind.name), kind);
  }

  // Without a code, nobody can tell who issues it.
  const text = t(
    "国家目录里还没有这类证照的代码，无法知道谁在签发",
    "This type has no code in the catalogue yet, so its issuers are unknown"
  );
  return { name: say(kind.name), cells: h("td.missing.whole", { colspan: members.length + 1 }, text) };
}

function typeName(type) {
  if (!type.nameZh) {
    return [h("span.mono", type.code), h("small", t("不在国家目录里", "not in the catalogue"))];
  }

  return [
    t(type.nameZh, type.nameEn ?? type.nameZh),
    type.sensitive && h("b", t("（敏感）", " (sensitive)")),
    h("small", type.definedBy),
    h("small.mono", type.code),
  ];
}

function allTypes({ members, types, uncatalogued, moreUncatalogued }) {
  const all = [...types, ...uncatalogued];
  const title = t("全部类型", "All types");
  const found = h("div");

  function show(word) {
    const matches = all.filter((type) =>
      [type.code, type.nameZh, type.nameEn, type.definedBy].some((text) =>
        text?.toLowerCase().includes(word.trim().toLowerCase())
      )
    );
    fill(
      found,
      matches.length > 0
        ? table(title, members, matches.slice(0, maxRows).map((type) => row(members, typeName(type), type)))
        : nothing(t("没有这样的类型。", "No matching types found.")),
      matches.length > maxRows &&
        nothing(
          t(
            `共 ${count(matches.length)} 种，只显示前 ${maxRows} 种。请按名称或代码查找。`,
            `Showing the first ${maxRows} of ${count(matches.length)}. Search by name or code.`
          )
        )
    );
  }

  show("");
  return sheet(
    title,
    h(
      "label.find",
      t("查找", "Find"),
      h("input", { type: "search", id: "type", oninput: (event) => show(event.target.value) })
    ),
    found,
    moreUncatalogued &&
      nothing(
        t(
          `另有 ${count(moreUncatalogued)} 种不在目录里的类型没有列出。`,
          `${count(moreUncatalogued)} more types outside the catalogue are not listed.`
        )
      )
  );
}

function render(c) {
  const listed = c.nationwide.filter((kind) => kind.types.length > 0).length;
  const outside = c.uncatalogued.length;
  const title = t("全国互认的十类证照", "The ten kinds of credential to be recognised nationwide");
  return [
    headline(
      "paper",
      t(
        `全国互认的十类证照中，${listed} 类已列入国家目录`,
        `The catalogue includes ${listed} of the ten kinds of credential to be recognised nationwide`
      ),
      [
        t(`目录共有 ${count(c.types.length)} 种类型。`, `Types in the catalogue: ${count(c.types.length)}. `),
        outside > 0 &&
          t(
            `另有 ${count(outside)} 种有成员签发，但不在目录里。`,
            `Types issued by members but missing from the catalogue: ${count(outside)}.`
          ),
      ]
    ),
    sheet(
      title,
      muted("国办发〔2022〕3号"),
      legend(),
      table(title, c.members, c.nationwide.map((kind) => kindRow(c.members, kind)))
    ),
    allTypes(c),
  ];
}

export function typesScreen() {
  const types = part(t("证照类型", "the credential types"), () => get("credential-types"), render);
  return { element: h("div.parts", types.element), parts: [types] };
}
