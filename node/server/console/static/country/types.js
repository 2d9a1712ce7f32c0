// Which members issue each type of credential, starting with the ten that all should recognize.

import { createPanel, emptyMessage, formatCount, headline, muted, scrollRegion, sheet } from "../lib/dashboard.js";
import { fill, h } from "../lib/dom.js";
import { shortProvinceName } from "../lib/provinces.js";
import { t } from "../lib/text.js";
import { fetchJSON, localizedText } from "./components.js";

const maxRows = 50; // The catalogue can have 2,048 types, and each takes a cell for every member.

const cellMarks = {
  issues: ["yes", "●", t("签发", "issues this type")],
  opened: ["yes", "○", t("签发，且已开放该敏感类型", "issues this sensitive type and has opened access to it")],
  not: ["", "·", t("不签发", "does not issue this type")],
  unknown: ["missing", "?", t("本节点尚未收到该成员的信任清单", "trust list not available on this node")],
};

function matrixRow(members, name, { issuedIn = [], openedIn = [] }) {
  const cell = ({ code, known }) => {
    const issuerMark = openedIn.includes(code) ? cellMarks.opened : cellMarks.issues;
    const [kind, mark, title] = issuedIn.includes(code) ? issuerMark : known ? cellMarks.not : cellMarks.unknown;
    return h(`td.${kind}`, { title }, mark);
  };

  return { name, cells: [h("td.total", `${issuedIn.length} / ${members.length}`), members.map(cell)] };
}

const shortName = (m) => shortProvinceName(m.code) ?? t(m.nameZh, m.nameEn);

/** Creates a table with a column for each member. A row is { name, cells }. */
const matrixTable = (label, members, rows) =>
  scrollRegion(
    label,
    h(
      "table.matrix",
      h(
        "thead",
        h(
          "tr",
          h("th", { scope: "col" }, t("证照", "Credential")),
          h("th", { scope: "col" }, t("签发成员数", "Issued by")),
          members.map((m) => h("th.member", { scope: "col" }, h("span", shortName(m))))
        )
      ),
      h("tbody", rows.map(({ name, cells }) => h("tr", h("th", { scope: "row" }, name), cells)))
    )
  );

const legend = () =>
  h(
    "p.key",
    Object.values(cellMarks).map(([kind, mark, meaning]) => h("span", h(`span.sample.${kind}`, mark), " ", meaning))
  );

function kindRow(members, kind) {
  if (kind.types.length > 0) {
    return matrixRow(members, localizedText(kind.name), kind);
  }

  // Without a code, nobody can tell who issues it.
  const text = t(
    "国家目录尚未收录该类证照的代码，无法统计签发情况",
    "This type has no code in the catalogue yet, so its issuers are unknown"
  );
  return { name: localizedText(kind.name), cells: h("td.missing.whole", { colspan: members.length + 1 }, text) };
}

function typeName(type) {
  if (!type.nameZh) {
    return [h("span.mono", type.code), h("small", t("未列入国家目录", "not in the catalogue"))];
  }

  return [
    t(type.nameZh, type.nameEn ?? type.nameZh),
    type.sensitive && h("b", t("（敏感）", " (sensitive)")),
    h("small", type.definedBy),
    h("small.mono", type.code),
  ];
}

function allTypesSheet({ members, types, uncatalogued, moreUncatalogued }) {
  const allTypes = [...types, ...uncatalogued];
  const title = t("全部类型", "All types");
  const resultArea = h("div");

  function showMatches(searchText) {
    const matches = allTypes.filter((type) =>
      [type.code, type.nameZh, type.nameEn, type.definedBy].some((text) =>
        text?.toLowerCase().includes(searchText.trim().toLowerCase())
      )
    );
    fill(
      resultArea,
      matches.length > 0
        ? matrixTable(title, members, matches.slice(0, maxRows).map((type) => matrixRow(members, typeName(type), type)))
        : emptyMessage(t("未找到符合条件的类型。", "No matching types found.")),
      matches.length > maxRows &&
        emptyMessage(
          t(
            `共 ${formatCount(matches.length)} 种，仅显示前 ${maxRows} 种，请按名称或代码查找。`,
            `Showing the first ${maxRows} of ${formatCount(matches.length)}. Search by name or code.`
          )
        )
    );
  }

  showMatches("");
  return sheet(
    title,
    h(
      "label.find",
      t("查找", "Find"),
      h("input", { type: "search", id: "type", oninput: (event) => showMatches(event.target.value) })
    ),
    resultArea,
    moreUncatalogued &&
      emptyMessage(
        t(
          `另有 ${formatCount(moreUncatalogued)} 种未列入目录的类型未予显示。`,
          `${formatCount(moreUncatalogued)} more types outside the catalogue are not listed.`
        )
      )
  );
}

function render(catalogue) {
  const cataloguedCount = catalogue.nationwide.filter((kind) => kind.types.length > 0).length;
  const uncataloguedCount = catalogue.uncatalogued.length;
  const title = t("全国互认的十类证照", "The ten kinds of credential to be recognised nationwide");
  return [
    headline(
      "paper",
      t(
        `全国互认的十类证照中，${cataloguedCount} 类已列入国家目录`,
        `The catalogue includes ${cataloguedCount} of the ten kinds of credential to be recognised nationwide`
      ),
      [
        t(
          `目录共收录 ${formatCount(catalogue.types.length)} 种类型。`,
          `Types in the catalogue: ${formatCount(catalogue.types.length)}. `
        ),
        uncataloguedCount > 0 &&
          t(
            `另有 ${formatCount(uncataloguedCount)} 种已有成员签发，但尚未列入目录。`,
            `Types issued by members but missing from the catalogue: ${formatCount(uncataloguedCount)}.`
          ),
      ]
    ),
    sheet(
      title,
      muted("国办发〔2022〕3号"),
      legend(),
      matrixTable(title, catalogue.members, catalogue.nationwide.map((kind) => kindRow(catalogue.members, kind)))
    ),
    allTypesSheet(catalogue),
  ];
}

export function typesScreen() {
  const typesPanel = createPanel(t("证照类型", "the credential types"), () => fetchJSON("credential-types"), render);
  return { element: h("div.parts", typesPanel.element), panels: [typesPanel] };
}
