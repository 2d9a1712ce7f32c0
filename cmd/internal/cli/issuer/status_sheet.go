package issuer

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/sheet"
	"github.com/hutong-project/hutong/node/tools/statusimport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxStatusRows limits the memory for one spreadsheet. Larger tables are for the connector.
const maxStatusRows = 200_000

var statusColumn = sheet.Column{NameEN: "status", NameZH: "状态"}

// statusColumns are the columns of the console's upload, with successor, and those of
// `issuer show --doubts`.
var statusColumns = []sheet.Column{
	{NameEN: "identifier", NameZH: "证照标识", Optional: true},
	{NameEN: "handle", NameZH: "状态句柄", Optional: true},
	statusColumn,
	{NameEN: "reason", NameZH: "原因", Optional: true},
	{NameEN: "sourceStatusCode", NameZH: "源状态码", Optional: true},
	{NameEN: "effective", NameZH: "生效时间", Optional: true},
	{NameEN: "successor", NameZH: "新证照标识", Optional: true},
	{NameEN: "kind", NameZH: "类别", Optional: true},
	{NameEN: "subject", NameZH: "主体", Optional: true},
	{NameEN: "expires", NameZH: "有效期截止日期", Optional: true},
}

// A statusRow is one row of a spreadsheet of statuses.
type statusRow struct {
	statusimport.Row
	successorIdentifier string // an identifier whose subject the node supplies, or empty
	hasExplicitSubject  bool
}

// readStatusSheet parses a CSV file of statuses. An invalid row gets an Err, which does not quote
// the row, because a cell may contain personal data.
func readStatusSheet(data []byte) ([]*statusRow, error) {
	records, err := sheet.ReadStrict(data, statusColumns, maxStatusRows)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	var rows []*statusRow
	for _, record := range records {
		if record.IsEmpty() {
			continue
		}

		row := &statusRow{Row: statusimport.Row{Number: record.Number}}
		row.Err = row.parse(record)
		rows = append(rows, row)
	}

	if len(rows) == 0 {
		return nil, trust.Refuse(trust.Malformed, "the spreadsheet has no rows below its header")
	}

	return rows, nil
}

func (r *statusRow) parse(record sheet.Row) (err error) {
	if err := r.parseTarget(record); err != nil {
		return err
	}

	r.Event.Reason = record.Text("reason")
	r.Event.SourceStatusCode = record.Text("sourceStatusCode")
	if r.Event.Status, err = statuslog.ParseStatus(record.Text("status")); err != nil {
		return errors.New("unknown status; use suspended, revoked, rescinded, cancelled, lapsed, superseded or transferred")
	}

	if r.HasStatusValid() && !r.hasExplicitSubject {
		return statement.ErrReinstatesInBulk
	}

	if err := r.parseDates(record); err != nil {
		return err
	}

	r.parseSuccessor(record.Text("successor"))
	return nil
}

var errInvalidRowTarget = errors.New("a row must have exactly one of: an identifier, a handle, or a kind with a subject")

func (r *statusRow) parseTarget(record sheet.Row) (err error) {
	r.Identifier = record.Text("identifier")
	handleText := record.Text("handle")
	kindText := record.Text("kind")
	subjectText := record.Text("subject")

	r.Event.Kind = statuslog.KindCredential
	r.hasExplicitSubject = kindText != "" || subjectText != ""
	switch {
	case r.Identifier != "" && handleText == "" && !r.hasExplicitSubject:
		return nil
	case r.Identifier == "" && handleText != "" && !r.hasExplicitSubject:
		handle, err := parseHandle(handleText)
		r.Event.Subject = statuslog.HandleSubject(handle[:])
		return err
	case r.Identifier != "" || handleText != "":
		return errInvalidRowTarget
	}

	if r.Event.Kind, err = statuslog.ParseKind(kindText); err != nil {
		return errInvalidRowTarget
	}

	if err := r.Event.Subject.UnmarshalText([]byte(subjectText)); err != nil {
		return errInvalidRowTarget
	}

	return nil
}

func (r *statusRow) parseDates(record sheet.Row) (err error) {
	if text := record.Text("effective"); text != "" {
		effectiveAt, ok := enrol.ParseTime(text)
		r.Event.Effective = trust.TimeOf(effectiveAt)
		if !ok || r.Event.Effective < statuslog.MinEffectiveTime {
			return errors.New("invalid effective time; use the form 2026-11-22 16:00, or leave it empty to use the current time")
		}
	}

	text := record.Text("expires")
	if text == "" && r.Event.Kind != statuslog.KindAffirmation {
		return nil
	}

	if !r.HasStatusValid() {
		return statusimport.ErrChangesExpiry
	}

	r.Event.Expires, err = statement.ParseExpiry(text, trust.ChinaZone)
	return err
}

// parseSuccessor accepts PROVINCE/SUBJECT for a licence of another province, and treats any other
// text as an identifier, which the node checks.
func (r *statusRow) parseSuccessor(text string) {
	province, subject, _ := strings.Cut(text, "/")
	link := statuslog.Link{Province: trust.Province(province)}
	if err := link.Subject.UnmarshalText([]byte(subject)); err != nil {
		r.successorIdentifier = text
		return
	}

	r.Event.Successor = &link
}
