// One of the province's authorities (api.AuthorityDetail). The screen is read-only.

import { createPanel, emptyMessage, headline, muted, sheet, stackTable } from "../lib/dashboard.js";
import { h, notice } from "../lib/dom.js";
import { ownGapSheet } from "../lib/gaps.js";
import { refusalSheet } from "../lib/refusals.js";
import { iconForTasks, taskSheet } from "../lib/tasks.js";
import { formatDate, formatDayAndTime, formatDuration, t } from "../lib/text.js";
import { fetchTypeNames } from "../lib/types.js";
import { breadcrumb, describeTypes, statusLabels } from "./components.js";
import { crlTable } from "./crls.js";
import { callAPI } from "./data.js";

const roleLabels = {
  issuer: t("签发", "issuer"),
  sealMaker: t("制章", "seal maker"),
  copyMaker: t("制作加注件", "copy maker"),
  timestamp: t("时间戳", "timestamps"),
  ca: "CA",
};

function certificateSheet({ certificates }, typeNames) {
  const headings = [
    t("信任锚", "Anchor"),
    t("登记状态", "Listing"),
    t("角色", "Roles"),
    t("证照类型", "Types"),
    t("格式", "Formats"),
    t("有效期至", "Expires"),
  ];
  const rows = certificates.map(({ anchor, status, roles, types = [], formats = [], until }) => [
    anchor,
    statusLabels[status] ?? status,
    roles.map((role) => roleLabels[role] ?? role).join(t("、", ", ")),
    describeTypes(types, typeNames),
    formats.join(t("、", ", ")) || "–",
    until ? formatDate(until) : h("b", t("未通过校验", "refused")),
  ]);
  return sheet(t("证书", "Certificates"), null, stackTable(headings, rows));
}

function sourceSheet({ interval, sources = [] }) {
  const rows = sources.map(({ name, asOf, overdue }) => [
    name,
    [asOf ? formatDayAndTime(asOf) : t("尚未收到", "none yet"), overdue && h("b", t("（已超时）", " (overdue)"))],
  ]);
  const emptyText = interval ? t("尚无数据源上报。", "No source has reported yet.") : t("未要求心跳。", "No heartbeat is required.");
  return sheet(
    t("数据源与心跳", "Sources and heartbeats"),
    interval && muted(t("间隔 ", "interval "), formatDuration(interval)),
    stackTable([t("数据源", "Source"), t("最近心跳", "Last heartbeat")], rows, emptyText)
  );
}

function accountSheet({ accounts }) {
  const rows = accounts.map(({ name, machine, until }) => [
    name,
    machine ? t("程序", "program") : t("人员", "person"),
    until ? t("证书，有效期至 ", "certificate, until ") + formatDate(until) : t("令牌", "token"),
  ]);
  return sheet(
    t("账号", "Accounts"),
    muted(t("不含统一身份认证的账号", "without those at an identity provider")),
    stackTable([t("名称", "Name"), t("使用者", "Used by"), t("登录方式", "Signs in with")], rows, t("无。", "None."))
  );
}

const crlSheet = ({ crls, uncheckedAnchors = [] }) =>
  sheet(
    t("证书吊销列表", "CRLs"),
    null,
    uncheckedAnchors.length > 0 &&
      notice("open", t("未检查是否已被 CA 吊销：", "Not checked for revocation by the CA: "), uncheckedAnchors.join(t("、", ", "))),
    crls.length > 0 ? crlTable(crls) : emptyMessage(t("未获取该机关证书的吊销列表。", "No CRL is fetched for these certificates."))
  );

export function authorityScreen(code) {
  const typeNamesRequest = fetchTypeNames();
  let typeNames;

  async function fetchDetail() {
    typeNames = await typeNamesRequest;
    return callAPI(`authorities/${code}`);
  }

  const panel = createPanel(t("签发机关", "the authority"), fetchDetail, (detail) => {
    const isGranted = detail.certificates.some((certificate) => certificate.status === "granted");
    return [
      headline(isGranted ? iconForTasks(detail.tasks) : "open", detail.name, [
        detail.authority,
        !isGranted && t("，没有已授权的信任锚", "; no anchor is granted"),
      ]),
      taskSheet(detail.tasks),
      ownGapSheet(detail.gaps, typeNames),
      certificateSheet(detail, typeNames),
      crlSheet(detail),
      h("div.ops.even", sourceSheet(detail), accountSheet(detail)),
      refusalSheet(detail.refusals),
    ];
  });
  return { element: h("div.page.parts", breadcrumb(), panel.element), update: panel.load };
}
