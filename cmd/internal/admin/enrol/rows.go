package enrol

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/sheet"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// maxRows is about as many anchors as fit into a trust list.
const maxRows = 12_000

var errTooManyRows = fmt.Errorf("more than %d rows; a trust list cannot hold so many anchors", maxRows)

// A Row is one certificate in one role for one authority.
type Row struct {
	province.ImportedAnchor
	Consent bool

	// Survey.Rows fills these fields. An import ignores them.
	Listed, Chained bool
	Claimed         string // the authority that the samples name
	Samples         int
	First, Last     trust.Time // when the samples were signed
	Remarks         []phrase.Text

	Number int   // in the spreadsheet that it was read from, from 1
	Err    error // why it cannot be read or imported
}

// A column has a name in each language. An import finds it by either.
type column struct {
	en, zh  string
	informs bool // an import ignores it
	cell    func(*Row) any
}

var columns = []column{
	{"consent", "同意", false, func(r *Row) any { return yesOrEmpty(r.Consent) }},
	{"remarks", "备注", true, func(r *Row) any { return r.Remarks }},
	{"listed", "已登记", true, func(r *Row) any { return yesOrEmpty(r.Listed) }},
	{"name", "名称", false, func(r *Row) any { return r.Name }},
	{"authority", "机构代码", false, func(r *Row) any { return r.Authority }},
	{"code-in-certificate", "证书中的代码", true, func(r *Row) any { return review.OwnerOf(r.Certificate).Code }},
	{"code-in-licences", "证照中的代码", true, func(r *Row) any { return r.Claimed }},
	{"roles", "角色", false, func(r *Row) any { return strings.Trim(fmt.Sprint(r.Roles), "[]") }},
	{"types", "证照类型代码", false, func(r *Row) any { return strings.Join(r.Types, " ") }},
	{"formats", "格式", false, func(r *Row) any { return strings.Join(r.Formats, " ") }},
	{"samples", "样本数", true, func(r *Row) any { return strconv.Itoa(r.Samples) }},
	{"first-licence", "最早签发", true, func(r *Row) any { return timeText(r.First) }},
	{"last-licence", "最晚签发", true, func(r *Row) any { return timeText(r.Last) }},
	{"certificate-from", "证书生效", true, func(r *Row) any { return timeText(r.Certificate.NotBefore) }},
	{"certificate-until", "证书到期", true, func(r *Row) any { return timeText(r.Certificate.NotAfter) }},
	{"since", "授权起始", false, func(r *Row) any { return timeText(cmp.Or(r.Since, r.Certificate.NotBefore)) }},
	{"signer", "状态签署方", false, func(r *Row) any { return string(cmp.Or(r.Signer, list.SignerSelf)) }},
	{"coverage", "状态覆盖", false, func(r *Row) any { return string(cmp.Or(r.Coverage, list.CoverageNone)) }},
	{"interval", "心跳间隔", false, func(r *Row) any { return intervalText(r.Interval) }},
	{"crls", "CRL地址", false, func(r *Row) any { return strings.Join(r.CRLs, " | ") }},
	{"id", "编号", false, func(r *Row) any { return r.ID }},
	{"subject", "证书主体", true, func(r *Row) any { return r.Certificate.SubjectText }},
	{"issued-by", "证书颁发者", true, func(r *Row) any { return r.Certificate.IssuerText }},
	{"fingerprint", "指纹", false, func(r *Row) any { return fingerprint(r.Certificate) }},
	{"certificate", "证书", false, func(r *Row) any { return base64.StdEncoding.EncodeToString(r.Certificate.Raw) }},
}

// consents are the words of the column consent, in lower case.
var consents = map[string]bool{
	"yes": true,
	"y":   true,
	"是":   true,
	"同意":  true,
	"":    false,
	"no":  false,
	"n":   false,
	"否":   false,
	"不同意": false,
}

type yesOrEmpty bool

func fingerprint(c *certs.Certificate) string { return "sm3:" + c.Digest().String() }

func timeText(t trust.Time) string {
	if t.IsZero() {
		return ""
	}

	return t.Std().In(trust.ChinaZone).Format(time.DateTime)
}

func intervalText(seconds uint32) string {
	switch {
	case seconds == 0:
		return "0"
	case seconds%60 == 0:
		return fmt.Sprintf("%dm", seconds/60)
	}

	return fmt.Sprintf("%ds", seconds)
}

// WriteSheet returns the CSV file of rows, in language l.
func WriteSheet(rows []*Row, l i18n.Language) []byte {
	records := make([][]string, 1+len(rows))
	for _, c := range columns {
		records[0] = append(records[0], l.Pick(c.zh, c.en))
		for i, r := range rows {
			var text string
			switch cell := c.cell(r).(type) {
			case string:
				text = cell
			case yesOrEmpty:
				if cell {
					text = l.Pick("是", "yes")
				}
			case []phrase.Text:
				for _, remark := range cell {
					text += l.Sprintf("%s", remark) + " | "
				}

				text = strings.TrimSuffix(text, " | ")
			}

			records[1+i] = append(records[1+i], text)
		}
	}

	return writeCSV(records)
}

// ReadSheet returns the rows of a spreadsheet that have consent or an Err, and the number of the
// others. It checks only their form.
func ReadSheet(file []byte) (rows []*Row, declined int, err error) {
	records, err := readCSV(file)
	if err != nil {
		return nil, 0, err
	}

	for _, record := range records {
		r := &Row{Number: record.Number}

		// every fault is reported with the name
		r.ID = record.Text("id")
		r.Name = record.Text("name")
		consent, known := consents[strings.ToLower(record.Text("consent"))]
		switch {
		case !known:
			r.Err = fmt.Errorf("column consent: %.20q, want yes, no or nothing", record.Text("consent"))
		case consent:
			r.Consent = true
			r.Err = r.read(record)
		case record.Text("certificate") != "":
			declined++
			continue
		default: // an empty row, or somebody's note
			continue
		}

		rows = append(rows, r)
	}

	return rows, declined, nil
}

// read fills the anchor, and returns the first fault of the row.
func (r *Row) read(from sheet.Row) error {
	all, err := certs.ParseFile([]byte(from.Text("certificate")))
	if err != nil {
		return fmt.Errorf("column certificate: %w", err)
	}

	r.Certificate = all[0]
	if !strings.EqualFold(from.Text("fingerprint"), fingerprint(r.Certificate)) {
		return errors.New("the fingerprint is not that of the certificate; was only a part of the columns sorted?")
	}

	if strings.Contains(r.Name, "??") || r.Name == "#NAME?" {
		return fmt.Errorf(
			"column name: the spreadsheet program has changed it to %.40q; type it again and save as CSV UTF-8",
			r.Name,
		)
	}

	var faults [6]error
	var authority, roles []string
	authority, faults[0] = from.Codes("authority")
	roles, faults[1] = from.Codes("roles")
	r.Types, faults[2] = from.Codes("types")
	r.Formats, faults[3] = from.Codes("formats")
	r.Since, faults[4] = parseSince(from.Text("since"))
	r.Authority = strings.Join(authority, " ")
	for _, role := range roles {
		r.Roles = append(r.Roles, list.Role(role))
	}

	for address := range strings.FieldsFuncSeq(from.Text("crls"), func(c rune) bool { return c == '|' || c == '\n' }) {
		if address = strings.TrimSpace(address); address != "" {
			r.CRLs = append(r.CRLs, address)
		}
	}

	faults[5] = r.readStatusTerms(from)
	for _, err := range faults {
		if err != nil {
			return err
		}
	}

	return nil
}

// readStatusTerms reads the signer, the coverage and the interval. For an issuer, empty cells mean
// what Survey.Rows proposes.
func (r *Row) readStatusTerms(from sheet.Row) error {
	r.Signer = list.SignerKind(from.Text("signer"))
	r.Coverage = list.CoverageKind(from.Text("coverage"))
	if len(r.Roles) == 0 || slices.Contains(r.Roles, list.RoleIssuer) {
		r.Signer = cmp.Or(r.Signer, list.SignerOperator)
		r.Coverage = cmp.Or(r.Coverage, list.CoverageLog)
	}

	if r.Coverage != list.CoverageLog {
		return nil
	}

	interval, err := time.ParseDuration(cmp.Or(from.Text("interval"), intervalText(province.DefaultInterval)))
	if r.Interval = uint32(interval / time.Second); err != nil || interval != time.Duration(r.Interval)*time.Second {
		return fmt.Errorf("column interval: %.20q, want a duration such as 15m or 2h, or 0 for none",
			from.Text("interval"))
	}

	return nil
}

// dateSeparators reduces the forms in which spreadsheet programs save a date to one.
var dateSeparators = strings.NewReplacer("/", "-", "年", "-", "月", "-", "日", " ")

// ParseTime reads a date, or a date and time, in China, or a time in RFC 3339, in whole seconds. A
// date means its first second. The year must come first, because 3/1/2025 has two readings.
func ParseTime(text string) (_ time.Time, ok bool) {
	plain := strings.Join(strings.Fields(dateSeparators.Replace(text)), " ")
	for _, layout := range []string{"2006-1-2 15:04:05", "2006-1-2 15:04", "2006-1-2", time.RFC3339} {
		if t, err := time.ParseInLocation(layout, plain, trust.ChinaZone); err == nil && t.Nanosecond() == 0 {
			return t, true
		}
	}

	return time.Time{}, false
}

// parseSince reads the column since. "" is zero.
func parseSince(text string) (trust.Time, error) {
	if text == "" {
		return 0, nil
	}

	if t, ok := ParseTime(text); ok && t.Unix() > 0 {
		return trust.TimeOf(t), nil
	}

	return 0, fmt.Errorf(
		"column since: %.30q, want a time such as 2025-03-01 08:00, or nothing for the start of the certificate",
		text,
	)
}
