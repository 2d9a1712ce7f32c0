// The grid of provinces, in the order of their codes (GB/T 2260).

import { h, statusIcon } from "./dom.js";
import { provinceName } from "./shell.js";
import { t } from "./text.js";

// Each province has the first two digits of its code, its name, its abbreviation and its English
// name.
const regions = [
  [
    t("华北 东北", "N, NE"),
    "11 北京 京 Beijing,12 天津 津 Tianjin,13 河北 冀 Hebei,14 山西 晋 Shanxi,15 内蒙古 蒙 Nei Mongol," +
      "21 辽宁 辽 Liaoning,22 吉林 吉 Jilin,23 黑龙江 黑 Heilongjiang",
  ],
  [
    t("华东", "East"),
    "31 上海 沪 Shanghai,32 江苏 苏 Jiangsu,33 浙江 浙 Zhejiang,34 安徽 皖 Anhui,35 福建 闽 Fujian," +
      "36 江西 赣 Jiangxi,37 山东 鲁 Shandong,71 台湾 台 Taiwan",
  ],
  [
    t("中南", "South"),
    "41 河南 豫 Henan,42 湖北 鄂 Hubei,43 湖南 湘 Hunan,44 广东 粤 Guangdong,45 广西 桂 Guangxi," +
      "46 海南 琼 Hainan,81 香港 港 Hong Kong,82 澳门 澳 Macao",
  ],
  [t("西南", "SW"), "50 重庆 渝 Chongqing,51 四川 川 Sichuan,52 贵州 贵 Guizhou,53 云南 云 Yunnan,54 西藏 藏 Xizang"],
  [t("西北", "NW"), "61 陕西 陕 Shaanxi,62 甘肃 甘 Gansu,63 青海 青 Qinghai,64 宁夏 宁 Ningxia,65 新疆 新 Xinjiang"],
].map(([name, provinces]) => [
  name,
  provinces.split(",").map((text) => {
    const [digits, zh, abbreviation, ...en] = text.split(" ");
    return { code: `${digits}0000`, fullName: t(zh, en.join(" ")), abbreviation };
  }),
]);

/**
 * Returns the name of a province without 省, 市 or 自治区, or undefined for a code that has no place in
 * the grid.
 */
export const shortProvinceName = (code) => regions.flatMap(([, row]) => row).find((p) => p.code === code)?.fullName;

/**
 * Creates the grid. describeTile(code) returns { kind, note, icon, href } for a tile, or nothing
 * for a province that is not connected, which gets no tile. kind is own, stale, gone or absent.
 * Entries of codes that belong to no region get rows at the end.
 */
export function provinceGrid(describeTile, codes) {
  const renderTile = ({ code, fullName, abbreviation }) => {
    const tileInfo = describeTile(code);
    return h(
      `${tileInfo.href ? "a" : "div"}.tile.${tileInfo.kind ?? ""}`,
      { href: tileInfo.href },
      h("b", h("span.long", fullName), h("span.short", abbreviation)),
      h("small", tileInfo.note),
      tileInfo.icon && statusIcon(tileInfo.icon)
    );
  };

  const ungroupedProvinces = codes
    .filter((code) => !shortProvinceName(code))
    .map((code) => ({ code, fullName: provinceName(code), abbreviation: code.slice(0, 2) }));
  const rows = regions
    .map(([name, row]) => [name, row.filter(({ code }) => describeTile(code))])
    .filter(([, row]) => row.length > 0);
  while (ungroupedProvinces.length > 0) {
    rows.push([t("其他", "Other"), ungroupedProvinces.splice(0, 8)]);
  }

  // A small federation has room for wider tiles.
  const grid = h("div.provinces", rows.map(([name, row]) => h("div.row", h("span", name), row.map(renderTile))));
  grid.style.setProperty("--columns", Math.max(5, ...rows.map(([, row]) => row.length)));
  return grid;
}
