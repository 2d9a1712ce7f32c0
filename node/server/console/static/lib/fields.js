// Labels and orders a licence's fields for a clerk. GB/T 36903 gives each field a Chinese, an
// English and a short name, and issuers use all three.

import { h } from "./dom.js";
import { formatDate, t } from "./text.js";

const lastHolderNameRank = 3; // Fields up to this rank may contain the holder's name.
const unknownFieldRank = 6; // for fields that are not in the table, such as 准驾车型

// Each row has a sort rank, a label and the field's names. The holder comes first and the long
// codes last. If the first field is present, the second and third may name a representative
// instead.
const knownFields = new Map(
  [
    [1, t("持证人", "Holder"), "持证主体 持证主体名称 certificateHolderName certificateHolder CZZT"],
    [2, t("持证人", "Holder"), "持证人 holder"],
    [3, t("姓名", "Name"), "姓名 name"],
    [4, t("持证人号码", "Holder's ID number"), "持证主体代码 certificateHolderCode CZZTDM"],
    [5, t("证照名称", "Title"), "证照名称 certificateName ZZMC"],
    [5, t("证照编号", "Number"), "证照编号 certificateNumber ZZBH"],
    [7, t("有效期自", "Valid from"), "证照有效期起始日期 有效期起始日期 certificateEffectiveDate ZZYXQQSRQ"],
    [8, t("有效期至", "Expires"), "证照有效期截止日期 有效期截止日期 certificateExpiringDate ZZYXQJZRQ"],
    [9, t("签发机关", "Issued by"), "证照颁发机构 证照颁发机构名称 certificateIssuingAuthorityName ZZBFJG"],
    [9, t("颁发日期", "Issued"), "证照颁发日期 certificateIssuedDate ZZBFRQ"],
    [10, t("证照类型名称", "Type"), "证照类型名称 certificateTypeName ZZLXMC"],
    [10, t("证照类型代码", "Type code"), "证照类型代码 certificateTypeCode ZZLXDM"],
    [10, t("颁发机构代码", "Issuer's credit code"), "证照颁发机构代码 certificateIssuingAuthorityCode ZZBFJGDM"],
    [11, t("证照标识", "Identifier"), "证照标识 电子证照标识 certificateIdentifier ZZBS"],
  ].flatMap(([rank, label, names]) => names.toLowerCase().split(" ").map((name) => [name, { rank, label }]))
);

const fieldInfo = ({ name }) => knownFields.get(name.toLowerCase()) ?? { rank: unknownFieldRank, label: name };

/**
 * Returns claims ({ name, value }) in the order in which a clerk reads them. No claim is omitted.
 */
export const sortClaims = (claims) => [...claims].sort((a, b) => fieldInfo(a).rank - fieldInfo(b).rank);

// An eight-digit value is not necessarily a date, so dates are recognised by field name: 初次领证日期,
// 有效期至, certificateIssuedDate, ZZBFRQ.
const dateFieldPattern = /(日期|有效期限?[自至起止]|[a-z]Date|^ZZ[A-Z]+RQ)$/;

// GB/T 36903 writes a date as YYYYMMDD. Any other value, such as 长期 or a day that does not exist,
// stays as it was signed.
function formatClaimValue({ name, value }) {
  const digits = dateFieldPattern.test(name) && /^(\d{4})(\d\d)(\d\d)$/.exec(value);
  if (!digits) {
    return value;
  }

  const [year, month, day] = digits.slice(1).map(Number);
  const noon = new Date(Date.UTC(year, month - 1, day, 4)); // in Beijing
  return noon.getUTCFullYear() === year && noon.getUTCMonth() === month - 1 ? formatDate(noon) : value;
}

/** Returns the row of a <dl> for a claim. */
export const fieldRow = (claim) => h("div", h("dt", fieldInfo(claim).label), h("dd", formatClaimValue(claim)));

/** Returns the holder's name among claims, or undefined. */
export const findHolderName = (claims) =>
  sortClaims(claims).find((claim) => claim.value && fieldInfo(claim).rank <= lastHolderNameRank)?.value;
