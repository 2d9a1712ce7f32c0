// One credential's result, with the holder's name and the receipt on request.

import { $, button, download, fill, h, notice } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { isPDF, renderVerdict } from "../lib/verdict.js";
import { renderReceipt } from "./receipt.js";
import { renderShown } from "./shown.js";
import { post, verify } from "./verify.js";

const nameSeconds = 10;

// The claims that name the holder, in GB/T 36903 and OpenID Connect.
const nameClaim = /^(持证主体(名称)?|持证人|姓名|czzt|certificateHolder(Name)?|holder|(family_|given_)?name)$/i;

/** A Result holds a credential and shows its verdict. It changes only its own element, so a late response cannot reach the next result. */
export class Result {
  element = h("div");
  #credential;
  #verdict;
  #signed;
  #extra;
  #person = null;
  #nameButton;
  #nameTimer;

  /** For a code that has been sent home, credential is null and signed is the response with its receipt. extra is shown below the advice. */
  constructor(credential, verdict, { signed, extra } = {}) {
    this.#signed = signed;
    this.#extra = verdict.home ? renderShown(verdict.home) : extra;
    this.#credential = credential;
    this.#verdict = verdict;
    this.#render();
  }

  #render(...notices) {
    const v = this.#verdict;
    this.#nameButton = button("", () => this.toggleName());
    this.#hideName();
    const receipt = button(t("打印回执", "Print a receipt"), () => this.print(), "F8");
    const sealed = v.credential?.sealedBytes && this.#credential instanceof Blob && button(t("保存签章时的版本", "Save the sealed version"),
      () => download("sealed.pdf", "application/pdf", this.#credential.slice(0, v.credential.sealedBytes)));
    const actions = v.local ? [] : [v.result === "valid" && !v.home && !isPDF(v) && this.#nameButton, sealed, receipt];
    fill(this.element, renderVerdict(v, { actions, extra: this.#extra }), notices);
  }

  #hideName() {
    clearTimeout(this.#nameTimer);
    this.#person?.remove();
    this.#person = null;
    fill(this.#nameButton, t("核对姓名", "Show the name"), h("kbd", "F2"));
  }

  /** Shows the holder's name for ten seconds, or hides it. If the credential is no longer valid, it shows that instead. */
  async toggleName() {
    if (this.#person) return this.#hideName();
    if (this.#verdict.result !== "valid" || this.#verdict.home || isPDF(this.#verdict) || $(".receipt", this.element)) return;
    const person = (this.#person = h("p.person"));
    const v = await verify(this.#credential, "?disclose=true");
    const name = v.credential?.face?.filter((claim) => nameClaim.test(claim.name)).map((claim) => claim.value).join(" ");
    const cause = v.credential?.copy?.cause;
    delete v.credential?.face;
    delete v.credential?.copy?.cause;
    if (person !== this.#person) return;
    if (v.result !== "valid") {
      this.#verdict = v;
      return this.#render();
    }
    const note = h("small.muted", t(`${nameSeconds} 秒后隐藏，不留记录`, `hidden after ${nameSeconds} s and not stored`));
    fill(person, name
      ? [h("span", t("证照上的姓名", "Name on the credential")), h("b", name), note]
      : t("没有读到姓名，请查验实体证照。", "It shows no name. Ask for the paper or card."), cause && h("small", t("加注：", "Marked: "), cause));
    $(".do", this.element).append(person);
    fill(this.#nameButton, t("隐藏姓名", "Hide the name"), h("kbd", "F2"));
    this.#nameTimer = setTimeout(() => this.#hideName(), nameSeconds * 1000);
  }

  /** Shows the receipt, or prints it if it is shown. The node signs only its own findings, so it judges again for the same moment. */
  async print() {
    if ($(".receipt", this.element)) return window.print();
    if (this.#verdict.local) return;
    try {
      const signed = this.#signed ?? (await post(`../v1/verify/receipt?validAt=${this.#verdict.validAt}`, this.#credential));
      if (!signed.envelope) throw new Error("no receipt");
      this.#verdict = signed.verdict;
      this.#hideName();
      fill(this.element, renderReceipt(signed, () => this.closeReceipt()));
      $(".first", this.element).focus({ preventScroll: true });
    } catch {
      this.#render(notice("open", t("节点现在不能签发回执，请稍后再试。", "The node cannot sign a receipt right now. Try again later.")));
    }
  }

  /** Returns from the receipt to the verdict, and reports whether a receipt was shown. */
  closeReceipt() {
    if (!$(".receipt", this.element)) return false;
    this.#render();
    return true;
  }
}
