// Components and helpers shared by the coordinator's screens.

import { api } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { iconByLevel, localizedText } from "../lib/tasks.js";
import { t } from "../lib/text.js";

export { iconByLevel, localizedText };

export const fetchJSON = (path) => api(`../v1/${path}`, { timeout: 20_000 });
export const formatListNumber = (n) => t(`第 ${n} 号`, `No. ${n}`);
export const memberLink = ({ province, name }) => h("a", { href: `#member=${province}` }, localizedText(name));
