// The form in which the user chooses provinces and authorities. It needs the node.

import { api } from "../lib/api.js";
import { $, button, fill, h } from "../lib/dom.js";
import { t } from "../lib/text.js";

const timeout = 30_000;

function checkbox(id, text, checked, onchange) {
  const input = h("input", { type: "checkbox", id, checked, onchange: () => onchange(input.checked) });
  return h("p.choice", input, h("label", { for: id }, text));
}

// Returns the names of a province's issuers by authority code. They only label the form, so the
// signature is not checked here.
async function fetchAuthorities(province) {
  const { payload } = await api(`../v1/trust-lists/${province}`, { timeout });
  const { anchors } = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(payload), (c) => c.charCodeAt(0))));
  return new Map(anchors.filter((a) => a.credentialTypes.length > 0).map((a) => [a.authority, a.name]));
}

// Returns a collapsed list that edits the Set selectedAuthorities. An empty set means all
// authorities.
function authorityList(province, selectedAuthorities) {
  const [title, list] = [h("summary"), h("div")];
  const showCount = () => fill(title, t("签发机关：", "Authorities: "), selectedAuthorities.size || t("全部", "all"));
  const row = ([code, name], i) =>
    checkbox(`authority-${province}-${i}`, name, selectedAuthorities.has(code), (checked) => {
      if (checked) {
        selectedAuthorities.add(code);
      } else {
        selectedAuthorities.delete(code);
      }

      showCount();
    });

  async function ontoggle({ target }) {
    if (!target.open) {
      return;
    }

    try {
      const hint = h("p.small.muted", t("不勾选即为全部机关。", "Leave all boxes empty to include every authority."));
      fill(list, hint, [...(await fetchAuthorities(province))].map(row));
    } catch {
      fill(list, t("连不上节点。", "The node is unreachable."));
    }
  }

  return h("details", { ontoggle }, showCount(), list);
}

/**
 * Returns the form, preset to selection or else to the node's province. It throws an APIError if
 * the node is unreachable.
 */
export async function selectionForm(selection, { onChoose, onCancel }) {
  const node = await api("../v1/node", { timeout });
  const rows = node.provinces.map(({ province, nameZh, nameEn }) => {
    const previousSelection = (selection ?? [{ province: node.province }]).find((c) => c.province === province);
    const selectedAuthorities = new Set(previousSelection?.authorities);
    const list = Object.assign(authorityList(province, selectedAuthorities), { hidden: !previousSelection });
    const box = checkbox(`province-${province}`, t(nameZh, nameEn), Boolean(previousSelection), onSelectionChange);
    return { province, selectedAuthorities, list, box };
  });

  const isChecked = (r) => $("input", r.box).checked;
  const selectAll = checkbox("province-all", t("全部省份", "All provinces"), rows.every(isChecked), (checked) => {
    for (const r of rows) {
      $("input", r.box).checked = checked;
    }

    onSelectionChange();
  });

  function onSelectionChange() {
    for (const r of rows) {
      r.list.hidden = !isChecked(r);
    }

    $("input", selectAll).checked = rows.every(isChecked);
    submitButton.disabled = !rows.some(isChecked);
  }

  const readSelection = () =>
    rows.filter(isChecked).map((r) => ({ province: r.province, authorities: [...r.selectedAuthorities] }));
  const submitButton = h("button.button.first", t("下载到本机", "Download"));
  const onsubmit = (event) => {
    event.preventDefault();
    onChoose(readSelection());
  };

  return h(
    "form",
    { onsubmit },
    h("p", t("要核验哪些省份签发的证照？", "Which provinces' credentials will you check?")),
    selectAll,
    h("ul", rows.map((r) => h("li", r.box, r.list))),
    h("div.buttons", submitButton, selection && button(t("取消", "Cancel"), onCancel))
  );
}
