// Elements and units that the operator's screens share.

import { count } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";

export const entries = (n) => count(n) + t(" 条", " entries");

export const size = (bytes) =>
  bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(2)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

export const crumb = () => h("p.crumb", h("a", { href: "#" }, t("运行", "Operate")));
