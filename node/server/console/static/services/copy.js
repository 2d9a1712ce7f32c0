// Requests an annotated copy (加注件) from the home province.

import { $, button, download, fill, h } from "../lib/dom.js";
import { firstButton, pause } from "../lib/parts.js";
import { clock, workstationPurpose, t } from "../lib/text.js";
import {
  answerSheet,
  ask,
  choiceField,
  listField,
  matterFields,
  matterOf,
  pair,
  plain,
  queryForm,
  queryNumber,
  showField,
  textField,
  unanswered,
  watch,
} from "./form.js";

const pollEvery = 2000; // milliseconds

/** Returns the content of the screen. */
export function copyScreen() {
  const [form, answer] = queryForm(
    [
      textField("identifier", t("证照标识", "Identifier")),
      textField("purpose", t("用途", "Purpose"), {
        maxlength: 200,
        value: workstationPurpose(),
        hint: t("会印在加注件上。", "The purpose is printed on the copy."),
      }),
      listField("format", t("文件格式", "Format"), [
        ["pdf", t("PDF（供阅读）", "PDF, for reading")],
        ["ofd", t("OFD（供归档）", "OFD, for archiving")],
      ]),
      choiceField(
        "ground",
        t("授权方式", "Authorisation"),
        [
          [
            "phone",
            t("请持证人在手机上确认", "The holder confirms on their phone"),
            t("在签发省的应用里，10 分钟内", "In the home province's app, within 10 minutes"),
          ],
          [
            "code",
            t("持证人已有授权码", "The holder has a one-time code"),
            t("用途须与授权时一字不差", "The purpose must exactly match the one that the holder approved"),
          ],
          [
            "law",
            t("依法调取", "Authorised by law"),
            t("签发省须已登记本单位的权限", "The home province must have granted your office this permission"),
          ],
        ],
        "phone"
      ),
      textField("holderCode", t("授权码", "One-time code")),
      matterFields(),
      h(
        "details",
        h("summary", t("只有发证省自己的证照号码", "If you only have the home province's local licence number")),
        h(
          "p.muted.small",
          t("把该号码填入“证照标识”，并填写以下两项。", "Enter that number in the Identifier field, and fill in the two fields below.")
        ),
        textField("licenceType", t("证照类型代码", "Type code"), { required: false }),
        textField("issuer", t("颁发机构代码", "Issuer's credit code"), { required: false })
      ),
    ],
    t("发出申请", "Send the request"),
    send
  );
  const { ground, holderCode } = form.elements;
  const update = () => showField(holderCode, ground.value === "code");
  watch(form, update);

  async function send(values, result) {
    const [number, type] = [plain(values.identifier), plain(values.licenceType)];
    const licence = type ? { localNumber: number, type, issuer: plain(values.issuer) } : { identifier: number };
    const query = { ...licence, purpose: values.purpose, ...matterOf(values) };
    if (values.ground === "phone") {
      values.holderCode = await awaitConsent(query, result, ask);
      if (!values.holderCode) {
        return;
      }

      // A failing store does not spend the code, so the form keeps it for another attempt.
      [ground.value, holderCode.value] = ["code", values.holderCode];
      update();
    }

    const a = await ask("queries", {
      ...query,
      operation: "copy",
      format: values.format,
      holderCode: values.holderCode && plain(values.holderCode),
    });
    fill(result, a.outcome === "answered" ? received(a, query) : unanswered(a));
    $(".first", result)?.focus(); // Another Enter saves the copy instead of discarding it.
  }

  const shortcut = t(
    "不必手输证照标识：在“核验”页扫描证照，或先“查找证照”，再按“调取加注件”。",
    "To avoid typing the identifier, check the licence or search for it, then press “Get a copy”."
  );
  return [h("p.lead.muted", shortcut), h("div.two", form, answer)];
}

/**
 * Returns the holder's code. It returns nothing if result has been detached, or after it has shown
 * there why there is no code.
 */
export async function awaitConsent(query, result, ask) {
  const request = (consent) => ask("queries", { ...query, operation: "consent", consent });
  let a = await request({ operation: "copy" });
  if (a.consent) {
    const until = clock(a.consent.expires);
    fill(
      result,
      answerSheet(
        "unread",
        t("等待持证人确认", "Waiting for the holder"),
        t(
          `请持证人在 ${until} 前打开签发省的应用确认。确认后这里会自动继续。`,
          `Ask the holder to confirm in the home province's app by ${until}. The request will then continue automatically.`
        ),
        button(t("不再等待", "Stop waiting"), () => (result.closest(".follow-up") ?? result).remove())
      )
    );
  }

  while (a.consent?.state === "pending" && result.isConnected) {
    await pause(pollEvery);
    const overdue = Date.now() > new Date(a.consent.expires);
    const next = await request({ id: a.consent.id }).catch((error) => (overdue ? Promise.reject(error) : a));
    if (overdue || next.outcome !== "try-later") {
      a = next;
    }
  }

  if (!result.isConnected) {
    return;
  }

  if (a.consent?.grants) {
    return a.consent.grants[0].holderCode;
  }

  const title =
    a.consent?.state === "expired"
      ? t("持证人没有按时确认", "The holder did not confirm in time")
      : t("持证人没有同意", "The holder declined");
  fill(
    result,
    a.consent ? answerSheet("open", title, t("没有调取任何文件。", "No file was requested.")) : unanswered(a)
  );
}

/** Returns the sheet that offers a copy for saving. */
export function received(a, { purpose }, onSaved) {
  const advice = h("span", t("请现在保存，节点不留存文件。", "Save the copy now, because the nodes do not store it."));

  function save() {
    download(
      `copy-${a.id}.${a.format}`,
      `application/${a.format}`,
      Uint8Array.from(atob(a.file), (c) => c.charCodeAt(0))
    );
    fill(
      advice,
      t("文件在浏览器的下载列表中，节点不留存。", "The copy is in your browser's downloads. The nodes do not store it.")
    );
    onSaved?.();
  }

  return answerSheet(
    "ok",
    t("已收到加注件", "Copy received"),
    advice,
    h("dl.pairs", pair(t("仅限用于", "Permitted use"), purpose), queryNumber(a)),
    firstButton(t("保存 ", "Save the ") + a.format.toUpperCase(), save),
    h(
      "p.muted.small",
      t(
        "是否有效以核验页的结果为准。持证人能看到这次调取。",
        "Use the Check page to find out whether the copy is valid. The holder can see this request."
      )
    )
  );
}
