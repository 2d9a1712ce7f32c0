// Requests an annotated copy (加注件) from the home province.

import { primaryButton, sleep } from "../lib/components.js";
import { $, button, download, fill, h } from "../lib/dom.js";
import { formatTime, t, workstationPurpose } from "../lib/text.js";
import {
  answerSheet,
  callAPI,
  definition,
  matterFields,
  matterOf,
  normalizeNumber,
  queryForm,
  queryIDDefinition,
  radioField,
  selectField,
  setFieldVisible,
  textField,
  unansweredSheet,
  watchForm,
} from "./form.js";

const pollIntervalMs = 2000;

/** Returns the content of the screen. */
export function copyScreen() {
  const [form, answerArea] = queryForm(
    [
      textField("identifier", t("证照标识", "Identifier")),
      textField("purpose", t("用途", "Purpose"), {
        maxlength: 200,
        value: workstationPurpose(),
        hint: t("会印在加注件上。", "The purpose is printed on the copy."),
      }),
      selectField("format", t("文件格式", "Format"), [
        ["pdf", t("PDF（供阅读）", "PDF, for reading")],
        ["ofd", t("OFD（供归档）", "OFD, for archiving")],
      ]),
      radioField(
        "ground",
        t("授权方式", "Authorisation"),
        [
          [
            "phone",
            t("请持证人在手机上确认", "The holder confirms on their phone"),
            t("在发证省的应用里，10 分钟内", "In the home province's app, within 10 minutes"),
          ],
          [
            "code",
            t("持证人已有授权码", "The holder has a one-time code"),
            t("用途须与授权时完全一致", "The purpose must exactly match the one that the holder approved"),
          ],
          [
            "law",
            t("依法调取", "Authorised by law"),
            t("发证省须已登记本单位的权限", "The home province must have granted your office this permission"),
          ],
        ],
        "phone"
      ),
      textField("holderCode", t("授权码", "One-time code")),
      matterFields(),
      h(
        "details",
        h("summary", t("仅有发证省的本省证照号码", "If you only have the home province's local licence number")),
        h(
          "p.muted.small",
          t("把该号码填入“证照标识”，并填写以下两项。", "Enter that number in the Identifier field, and fill in the two fields below.")
        ),
        textField("licenceType", t("证照类型代码", "Type code"), { required: false }),
        textField("issuer", t("颁发机构代码", "Issuer's credit code"), { required: false })
      ),
    ],
    t("提交申请", "Send the request"),
    requestCopy
  );
  const { ground, holderCode } = form.elements;
  const update = () => setFieldVisible(holderCode, ground.value === "code");
  watchForm(form, update);

  async function requestCopy(values, resultArea) {
    const [number, type] = [normalizeNumber(values.identifier), normalizeNumber(values.licenceType)];
    const licence = type
      ? { localNumber: number, type, issuer: normalizeNumber(values.issuer) }
      : { identifier: number };
    const query = { ...licence, purpose: values.purpose, ...matterOf(values) };
    if (values.ground === "phone") {
      values.holderCode = await awaitConsent(query, resultArea, callAPI);
      if (!values.holderCode) {
        return;
      }

      // The code is not consumed if the licence store fails, so the form keeps it for another
      // attempt.
      [ground.value, holderCode.value] = ["code", values.holderCode];
      update();
    }

    const answer = await callAPI("queries", {
      ...query,
      operation: "copy",
      format: values.format,
      holderCode: values.holderCode && normalizeNumber(values.holderCode),
    });
    fill(resultArea, answer.outcome === "answered" ? copyReceivedSheet(answer, query) : unansweredSheet(answer));
    $(".primary", resultArea)?.focus(); // Another Enter saves the copy instead of discarding it.
  }

  const shortcutHint = t(
    "无需手动输入证照标识：在“核验”页扫描证照，或先“查找证照”，再按“调取加注件”。",
    "To avoid typing the identifier, check the licence or search for it, then press “Get a copy”."
  );
  return [h("p.lead.muted", shortcutHint), h("div.two", form, answerArea)];
}

/**
 * Waits for consent and returns the holder's one-time code. It returns undefined if resultArea has
 * been detached, or after showing in resultArea why there is no code.
 */
export async function awaitConsent(query, resultArea, callAPI) {
  const request = (consent) => callAPI("queries", { ...query, operation: "consent", consent });
  let answer = await request({ operation: "copy" });
  if (answer.consent) {
    const deadline = formatTime(answer.consent.expires);
    fill(
      resultArea,
      answerSheet(
        "unread",
        t("等待持证人确认", "Waiting for the holder"),
        t(
          `请持证人在 ${deadline} 前打开发证省的应用确认。确认后将自动继续办理。`,
          `Ask the holder to confirm in the home province's app by ${deadline}. The request will then continue automatically.`
        ),
        button(t("不再等待", "Stop waiting"), () => (resultArea.closest(".follow-up") ?? resultArea).remove())
      )
    );
  }

  while (answer.consent?.state === "pending" && resultArea.isConnected) {
    await sleep(pollIntervalMs);
    const isOverdue = Date.now() > new Date(answer.consent.expires);
    const nextAnswer = await request({ id: answer.consent.id }).catch(
      (error) => (isOverdue ? Promise.reject(error) : answer)
    );
    if (isOverdue || nextAnswer.outcome !== "try-later") {
      answer = nextAnswer;
    }
  }

  if (!resultArea.isConnected) {
    return;
  }

  if (answer.consent?.grants) {
    return answer.consent.grants[0].holderCode;
  }

  const title =
    answer.consent?.state === "expired"
      ? t("持证人未按时确认", "The holder did not confirm in time")
      : t("持证人未同意", "The holder declined");
  fill(
    resultArea,
    answer.consent ? answerSheet("open", title, t("未调取任何文件。", "No file was sent.")) : unansweredSheet(answer)
  );
}

/** Returns the sheet that offers a copy or an original for saving. */
export function copyReceivedSheet(answer, { purpose }, onSaved) {
  const advice = h("span", t("请立即保存，节点不留存文件。", "Save the file now, because the nodes do not store it."));

  function saveCopy() {
    download(
      `${answer.original ? "original" : "copy"}-${answer.id}.${answer.format}`,
      `application/${answer.format}`,
      Uint8Array.from(atob(answer.file), (c) => c.charCodeAt(0))
    );
    fill(
      advice,
      t("文件在浏览器的下载列表中，节点不留存。", "The file is in your browser's downloads. The nodes do not store it.")
    );
    onSaved?.();
  }

  return answerSheet(
    "ok",
    answer.original ? t("已收到原件", "Original received") : t("已收到加注件", "Copy received"),
    advice,
    answer.original && h("p", h("strong", t(answer.zh, answer.en))),
    h("dl.pairs", definition(t("仅限用于", "Permitted use"), purpose), queryIDDefinition(answer)),
    primaryButton(t("保存 ", "Save the ") + answer.format.toUpperCase(), saveCopy),
    h(
      "p.muted.small",
      t(
        "是否有效以核验页的结果为准。持证人可查看本次调取记录。",
        "Use the Check page to find out whether the file is valid. The holder can see this request."
      )
    )
  );
}
