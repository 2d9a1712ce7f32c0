package assess

import (
	_ "embed"
	"html/template"
	"io"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/assess/capture"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// A Result is the outcome of one check. No Result implies that an item has passed the assessment.
type Result string

// The results.
const (
	Gap        Result = "gap"
	NotChecked Result = "not-checked" // an input was missing, or the outcome was unclear
	Manual     Result = "manual"      // only a person can check it
	Configured Result = "configured"  // the only evidence is a setting
	Observed   Result = "observed"    // the check ran, with the expected outcome
)

// A Check is one piece of evidence.
type Check struct {
	ID       string   `json:"id"` // topic/name, stable for scripts
	Result   Result   `json:"result"`
	Ran      bool     `json:"ran"`               // the result was observed, not read from a setting
	HighRisk bool     `json:"highRisk,omitzero"` // a gap in an item with Item.HighRisk
	Title    string   `json:"title"`
	Detail   string   `json:"detail"`
	Remedy   string   `json:"remedy,omitzero"`
	Clauses  []string `json:"clauses"`
	Number   int      `json:"number"` // from 1, in the order of Report.Checks
}

// An Item is a requirement of level 3.
type Item struct {
	Clause   string           `json:"clause"`
	Force    string           `json:"force"`    // 应, 宜 or 可
	HighRisk bool             `json:"highRisk"` // 高风险判定指引 may rate a gap as a high risk
	Title    string           `json:"title"`
	Hutong   string           `json:"hutong"`   // settings and commands, whether in use or not
	Province string           `json:"province"` // what the province must buy or regulate
	Checks   map[Result][]int `json:"checks"`   // the checks' numbers; empty if software cannot check the item
	topics   []string
}

// An AlgorithmUse lists the algorithms used in one place, according to the source code and the
// settings.
type AlgorithmUse struct {
	Place string `json:"place"`
	Uses  string `json:"uses"`
	SM    bool   `json:"sm"` // only SM2, SM3 and SM4
	Note  string `json:"note,omitzero"`
}

// A Certificate describes a certificate that the node presents or trusts. The names and serial
// number of a login certificate are omitted.
type Certificate struct {
	Place     string       `json:"place"`
	Subject   string       `json:"subject,omitzero"`
	Issuer    string       `json:"issuer,omitzero"`
	Serial    string       `json:"serial,omitzero"`
	Algorithm string       `json:"algorithm"` // of the key
	Use       string       `json:"use"`
	NotBefore trust.Time   `json:"notBefore"`
	NotAfter  trust.Time   `json:"notAfter"`
	Digest    trust.Digest `json:"digest"`
}

// A Key is a secret file of the node, an entry of its key server's key inventory, or both. It omits
// the key inventory's labels and accounts, which may name people.
type Key struct {
	File       string             `json:"file,omitzero"` // empty if the configuration does not name the key
	Protection keyfile.Protection `json:"protection"`
	ID         trust.KeyID        `json:"id,omitzero"`
	Role       keyclient.Role     `json:"role,omitzero"`
	Made       trust.Time         `json:"made,omitzero"` // zero if the key is not in the key inventory
	Imported   bool               `json:"imported,omitzero"`
	Index      uint32             `json:"index,omitzero"` // in the device
	Uses       uint64             `json:"uses,omitzero"`
	Failures   uint64             `json:"failures,omitzero"`
	LastUsed   trust.Time         `json:"lastUsed,omitzero"`
	Destroyed  trust.Time         `json:"destroyed,omitzero"`
}

// A Report is the evidence about one node at one time. Its texts are Chinese.
type Report struct {
	Notice        []string         `json:"notice"`
	Province      string           `json:"province"`
	Node          string           `json:"node"`
	Time          trust.Time       `json:"time"`
	Version       string           `json:"version"`
	Configuration trust.Digest     `json:"configuration"` // SM3 of the file
	Items         []Item           `json:"items"`
	Checks        []Check          `json:"checks"` // by result, high risks first
	Algorithms    []AlgorithmUse   `json:"algorithms"`
	Certificates  []Certificate    `json:"certificates"`
	Keys          []Key            `json:"keys"`
	Capture       *capture.Summary `json:"capture,omitzero"`
}

var reportNotice = []string{
	"本报告是自查证据，不是测评结论，不评分，也不表示通过密评。结论只能由商用密码检测机构作出。",
	"互通没有商用密码产品认证证书。即使密钥在密码机中，TLCP 协议、数据加解密和验签仍由未经认证的软件完成。",
	"条款编号、要求强度和高风险标记取自二手资料，请以标准正文为准。",
	"报告只反映一个节点在采集时的情况，且没有签名。被入侵的机器可以伪造报告，请在测评人员见证下采集。",
}

// With returns the checks that have the given result.
func (r *Report) With(result Result) []Check {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.Result != result })
}

// WithoutChecks counts the items for which the report has no evidence.
func (r *Report) WithoutChecks() int {
	return len(slices.DeleteFunc(slices.Clone(r.Items), func(item Item) bool { return len(item.Checks) > 0 }))
}

var (
	// itemTable has a line for each item: topics | clause | force, with ! for a high risk | title |
	// Hutong | province.
	//
	//go:embed items.txt
	itemTable string
	//go:embed report.html
	reportTemplate string

	resultOrder = []Result{Gap, NotChecked, Manual, Observed, Configured}
)

func parseItems() (items []Item) {
	for line := range strings.Lines(strings.ReplaceAll(itemTable, "`", "")) {
		columns := strings.Split(strings.TrimSpace(line), " | ")
		obligationLevel, highRisk := strings.CutSuffix(columns[2], "!")
		items = append(
			items,
			Item{
				columns[1],
				obligationLevel,
				highRisk,
				columns[3],
				columns[4],
				columns[5],
				map[Result][]int{},
				strings.Fields(columns[0]),
			},
		)
	}

	return items
}

// linkChecksToItems sorts and numbers the checks, and links each check to the items that cover its
// topic.
func (r *Report) linkChecksToItems() {
	r.Items = parseItems()
	for i := range r.Checks {
		c := &r.Checks[i]
		topic, _, _ := strings.Cut(c.ID, "/")
		for _, item := range r.Items {
			if slices.Contains(item.topics, topic) {
				c.Clauses = append(c.Clauses, item.Clause)
				c.HighRisk = c.HighRisk || (item.HighRisk && c.Result == Gap)
			}
		}
	}

	rank := func(c Check) int { return ifElse(c.HighRisk, -1, slices.Index(resultOrder, c.Result)) }
	slices.SortStableFunc(r.Checks, func(a, b Check) int { return rank(a) - rank(b) })
	for i, c := range r.Checks {
		r.Checks[i].Number = i + 1
		for _, item := range r.Items {
			if slices.Contains(c.Clauses, item.Clause) {
				item.Checks[c.Result] = append(item.Checks[c.Result], i+1)
			}
		}
	}
}

var displayLabels = map[any]string{
	Gap:                   "差距",
	NotChecked:            "未检查",
	Manual:                "须人工核查",
	Observed:              "实测",
	Configured:            "仅配置",
	keyfile.Unencrypted:   "明文",
	keyfile.ByPassphrase:  "口令加密",
	keyfile.ByKeyServer:   "密钥服务器",
	capture.TLCP:          "TLCP",
	capture.TLS:           "TLS",
	capture.Other:         "明文或其他协议",
	capture.Refused:       "被服务端拒绝",
	capture.Unknown:       "无法判断",
	"0xe053":              "ECC_SM4_GCM_SM3",
	"0xe013":              "ECC_SM4_CBC_SM3",
	"0xe051":              "ECDHE_SM4_GCM_SM3",
	"0xe011":              "ECDHE_SM4_CBC_SM3",
	"1.2.156.10197.1.501": "SM2-with-SM3",
	"1.2.840.10045.2.1":   "椭圆曲线公钥",
}

// WriteHTML writes a page for A4 paper that loads nothing and has no scripts.
func (r *Report) WriteHTML(w io.Writer) error {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"time":    i18n.ZH.FormatTime,
		"label":   func(v any) string { return displayLabels[v] },
		"results": func() []Result { return resultOrder },
	}).Parse(reportTemplate)).Execute(w, r)
}
