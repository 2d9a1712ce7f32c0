package identifier

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// CentralBodies is the code of the central government's bodies.
const CentralBodies trust.Province = "100000"

type bilingualName struct{ zh, en string }

// provinceNames lists the 34 province-level units of GB/T 2260, and the central bodies.
var provinceNames = map[trust.Province]bilingualName{
	CentralBodies: {"中央", "Central bodies"},
	"110000":      {"北京市", "Beijing"},
	"120000":      {"天津市", "Tianjin"},
	"130000":      {"河北省", "Hebei"},
	"140000":      {"山西省", "Shanxi"},
	"150000":      {"内蒙古自治区", "Inner Mongolia"},
	"210000":      {"辽宁省", "Liaoning"},
	"220000":      {"吉林省", "Jilin"},
	"230000":      {"黑龙江省", "Heilongjiang"},
	"310000":      {"上海市", "Shanghai"},
	"320000":      {"江苏省", "Jiangsu"},
	"330000":      {"浙江省", "Zhejiang"},
	"340000":      {"安徽省", "Anhui"},
	"350000":      {"福建省", "Fujian"},
	"360000":      {"江西省", "Jiangxi"},
	"370000":      {"山东省", "Shandong"},
	"410000":      {"河南省", "Henan"},
	"420000":      {"湖北省", "Hubei"},
	"430000":      {"湖南省", "Hunan"},
	"440000":      {"广东省", "Guangdong"},
	"450000":      {"广西壮族自治区", "Guangxi"},
	"460000":      {"海南省", "Hainan"},
	"500000":      {"重庆市", "Chongqing"},
	"510000":      {"四川省", "Sichuan"},
	"520000":      {"贵州省", "Guizhou"},
	"530000":      {"云南省", "Yunnan"},
	"540000":      {"西藏自治区", "Tibet (Xizang)"},
	"610000":      {"陕西省", "Shaanxi"},
	"620000":      {"甘肃省", "Gansu"},
	"630000":      {"青海省", "Qinghai"},
	"640000":      {"宁夏回族自治区", "Ningxia"},
	"650000":      {"新疆维吾尔自治区", "Xinjiang"},
	"710000":      {"台湾省", "Taiwan"},
	"810000":      {"香港特别行政区", "Hong Kong"},
	"820000":      {"澳门特别行政区", "Macao"},
}

// ProvinceName returns the names of a GB/T 2260 province or of the central bodies. ok is false for
// other codes.
func ProvinceName(province trust.Province) (zh, en string, ok bool) {
	n, ok := provinceNames[province]
	return n.zh, n.en, ok
}

// Provinces returns the codes that ProvinceName knows, in order.
func Provinces() []trust.Province { return slices.Sorted(maps.Keys(provinceNames)) }

// HomeProvince derives a province from characters 3 to 8 of an 18-character issuer code, or from a
// 6-digit region code. It ignores the check character. The result is a lookup hint and
// authenticates nothing.
func HomeProvince(issuerCode string) (trust.Province, bool) {
	switch {
	case len(issuerCode) == usccLength:
		issuerCode = issuerCode[2:8]
	case len(issuerCode) != 6:
		return "", false
	}

	if !isDigits(issuerCode) {
		return "", false
	}

	province := trust.Province(issuerCode[:2] + "0000")
	_, ok := provinceNames[province]
	if !ok {
		return "", false
	}

	return province, true
}
