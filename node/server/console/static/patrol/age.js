// Shows what the pack contains and how old it is. The verifier decides what is fresh and whether
// the clock is plausible.

import { $, fill, h, notice, statusIcon } from "../lib/dom.js";
import { formatAge, formatDate, formatTime, t } from "../lib/text.js";

const formatDateTime = (time) => `${formatDate(time)} ${formatTime(time)}`;
const formatTimeSince = (time) => formatAge((Date.now() - new Date(time)) / 1000);

const clockWarnings = {
  wrong: t("本机时间与节点不一致。", "This device's clock differs from the node's."),
  "set-back": t("本机时间被调回过。", "This device's clock was set back."),
  beyond: t("离线数据已过期，或本机时间不对。", "The data has expired, or this device's clock is wrong."),
};

function headline({ doubt: clockProblem, issued, provinces }) {
  if (clockProblem) {
    const [createdAt, deviceTime] = [formatDateTime(issued), formatDateTime(Date.now())];
    return notice(
      "no",
      h("strong", clockWarnings[clockProblem]),
      t(
        `数据生成于 ${createdAt}，本机现在是 ${deviceTime}。请校准时间，再联网更新。`,
        ` The data was created on ${createdAt}, and this device's clock shows ${deviceTime}. Correct the clock, then go online and update the data.`
      )
    );
  }

  if (provinces.every((p) => p.freshness === "expired")) {
    return notice("no", t("没有可用的离线数据，请联网更新。", "There is no usable offline data. Go online and update it."));
  }

  const age = formatTimeSince(provinces.map((p) => p.issued).sort()[0]);
  if (provinces.every((p) => p.freshness === "fresh")) {
    return h("p", t(`离线数据：${age}`, `Offline data from ${age}`));
  }

  return notice("open", t(`${age}的数据，不含此后的吊销。`, `The data is from ${age} and does not include later revocations.`));
}

function provinceRow(province, clockProblem) {
  const state = {
    stale: [statusIcon("open"), t(" 数据滞后", " stale")],
    expired: [statusIcon("no"), t(" 不能使用", " unusable")],
  }[province.freshness];
  return h(
    "li",
    h("p", h("b", t(province.nameZh, province.nameEn)), h("span", state)),
    h(
      "small.muted",
      [
        clockProblem ? formatDateTime(province.issued) : formatTimeSince(province.issued),
        province.authorities
          ? t(`${province.authorities} 个机关`, `authorities: ${province.authorities}`)
          : t("全部机关", "all authorities"),
        t(`${province.subjects} 条吊销等记录`, `entries: ${province.subjects}`),
      ].join(" · ")
    )
  );
}

function renderContents({ provinces, doubt: clockProblem, falseHitOneIn }, selection) {
  const missingProvinces = selection.filter((c) => !provinces.some((p) => p.province === c.province));
  const oneIn = falseHitOneIn.toLocaleString("en");
  return [
    h(
      "ul",
      provinces.map((p) => provinceRow(p, clockProblem)),
      missingProvinces.map((c) =>
        h("li", statusIcon("no"), t(` 节点没有 ${c.province} 的数据`, ` The node had no data for ${c.province}`))
      )
    ),
    h(
      "p.small.muted",
      t(
        `吊销记录经过压缩，每 ${oneIn} 次比对约有 1 次误中，所以命中后只提示联网核验。`,
        `Revocation data is compressed, so about 1 lookup in ${oneIn} is a false match. A match therefore only means that you need to check online.`
      )
    ),
  ];
}

/**
 * Shows a pack.Summary, or nothing for null. selection lists the provinces that the user asked for.
 */
export function showAge(summary, selection) {
  const ageNotice = summary && headline(summary);
  if (ageNotice?.textContent !== $("#age").textContent) {
    fill($("#age"), ageNotice); // Screen readers announce every new notice.
  }

  fill($("#stored"), summary && renderContents(summary, selection));
}
