// English names for the demo's specimen data, which the nodes hold in Chinese.

import { t } from "/console/lib/text.js";

const englishNames = new Map([
  ["居民身份证", "Identity card"],
  ["机动车驾驶证", "Driving licence"],
  ["不动产权证", "Property title"],
  ["办理居住证", "Applying for a residence permit"],
  ["办理公积金贷款", "Applying for a housing loan"],
]);

/** Returns text in the page's language if it is a known name, and otherwise unchanged. */
export const translateSpecimen = (text) => (englishNames.has(text) ? t(text, englishNames.get(text)) : text);
