// Elements and units that the operator's screens share.

import { formatCount } from "../lib/dashboard.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/text.js";

export const formatEntryCount = (n) => formatCount(n) + t(" 条", " entries");

export const formatBytes = (bytes) =>
  bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(2)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

export const breadcrumb = () => h("p.crumb", h("a", { href: "#" }, t("返回运行概况", "Back to the overview")));

export const authorityLink = ({ authority, name }) => h("a", { href: `#authority=${authority}` }, name);

export const statusLabels = {
  admitted: t("已接入", "admitted"),
  granted: t("已授权", "granted"),
  suspended: t("已暂停", "suspended"),
  withdrawn: t("已撤销登记", "withdrawn"),
};

/** Names an anchor's credential types. typeNames is a Map from code to name. */
export const describeTypes = (types, typeNames) =>
  types.map((type) => (type === "*" ? t("所有类型", "all types") : typeNames.get(type) ?? type)).join(", ") || "–";
