// Elements and units that the operator's screens share.

import { formatCount } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";

export const formatEntryCount = (n) => formatCount(n) + t(" 条", " entries");

export const formatBytes = (bytes) =>
  bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(2)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

export const breadcrumb = () => h("p.crumb", h("a", { href: "#" }, t("返回运行概况", "Back to the overview")));
