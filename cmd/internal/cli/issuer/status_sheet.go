package issuer

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/sheet"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxStatusRows limits the memory for one spreadsheet. Larger tables are for the connector.
const maxStatusRows = 200_000

var statusColumn = sheet.Column{EN: "status", ZH: "状态"}

// statusColumns are the columns of the console's upload, with successor, and those of
// `issuer show --doubts`.
var statusColumns = []sheet.Column{
	{EN: "identifier", ZH: "证照标识", Optional: true},
	{EN: "handle", ZH: "状态句柄", Optional: true},
	statusColumn,
	{EN: "reason", ZH: "原因", Optional: true},
	{EN: "sourceCode", ZH: "源状态码", Optional: true},
	{EN: "effective", ZH: "生效时间", Optional: true},
	{EN: "successor", ZH: "新证照标识", Optional: true},
	{EN: "kind", ZH: "类别", Optional: true},
	{EN: "subject", ZH: "主体", Optional: true},
	{EN: "expires", ZH: "有效期截止日期", Optional: true},
}

// A statusRow is one row of a spreadsheet of statuses.
type statusRow struct {
	number     int // as a spreadsheet program shows it
	identifier string
	successor  string          // an identifier, or empty
	event      statuslog.Event // the node supplies the subjects of identifier and successor
	bySubject  bool
	preview    api.EventPreview
	err        error // why the row is not sent
}

// readStatusSheet parses a CSV file of statuses. An invalid row gets an err, which does not quote
// the row, because a cell may contain personal data.
func readStatusSheet(data []byte) ([]*statusRow, error) {
	records, err := sheet.ReadStrict(data, statusColumns, maxStatusRows)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	var rows []*statusRow
	for _, record := range records {
		if record.Empty() {
			continue
		}

		row := &statusRow{number: record.Number}
		row.err = row.parse(record)
		rows = append(rows, row)
	}

	if len(rows) == 0 {
		return nil, trust.Refuse(trust.Malformed, "the spreadsheet has no rows below its header")
	}

	return rows, nil
}

func (r *statusRow) parse(record sheet.Row) (err error) {
	if err := r.parseName(record); err != nil {
		return err
	}

	r.event.Reason = record.Text("reason")
	r.event.SourceCode = record.Text("sourceCode")
	if r.event.Status, err = statuslog.ParseStatus(record.Text("status")); err != nil {
		return errors.New(
			"unknown status; use suspended, revoked, rescinded, cancelled, lapsed, superseded or transferred",
		)
	}

	if r.statesValid() && !r.bySubject {
		return statement.ErrReinstatesInBulk
	}

	if err := r.parseDates(record); err != nil {
		return err
	}

	r.parseSuccessor(record.Text("successor"))
	return nil
}

// statesValid reports whether the row states the status valid.
func (r *statusRow) statesValid() bool { return r.event.Status == statuslog.StatusValid }

var errRowName = errors.New("a row must have exactly one of: an identifier, a handle, or a kind with a subject")

func (r *statusRow) parseName(record sheet.Row) (err error) {
	r.identifier = record.Text("identifier")
	handleText := record.Text("handle")
	kindText := record.Text("kind")
	subjectText := record.Text("subject")

	r.event.Kind = statuslog.KindCredential
	r.bySubject = kindText != "" || subjectText != ""
	switch {
	case r.identifier != "" && handleText == "" && !r.bySubject:
		return nil
	case r.identifier == "" && handleText != "" && !r.bySubject:
		handle, err := parseHandle(handleText)
		r.event.Subject = statuslog.HandleSubject(handle[:])
		return err
	case r.identifier != "" || handleText != "":
		return errRowName
	}

	if r.event.Kind, err = statuslog.ParseKind(kindText); err != nil {
		return errRowName
	}

	if err := r.event.Subject.UnmarshalText([]byte(subjectText)); err != nil {
		return errRowName
	}

	return nil
}

var errChangesExpiry = errors.New("a bulk action cannot change an expiry date; leave expires empty")

func (r *statusRow) parseDates(record sheet.Row) (err error) {
	if text := record.Text("effective"); text != "" {
		effectiveAt, ok := enrol.ParseTime(text)
		r.event.Effective = trust.TimeOf(effectiveAt)
		if !ok || r.event.Effective < statuslog.FirstEffective {
			return errors.New("invalid effective time; write it like 2026-11-22 16:00, or leave it empty for now")
		}
	}

	text := record.Text("expires")
	if text == "" && r.event.Kind != statuslog.KindAffirmation {
		return nil
	}

	if !r.statesValid() {
		return errChangesExpiry
	}

	r.event.Expires, err = statement.ParseExpiry(text, trust.China)
	return err
}

// parseSuccessor accepts PROVINCE/SUBJECT for a licence of another province, and treats any other
// text as an identifier, which the node checks.
func (r *statusRow) parseSuccessor(text string) {
	province, subject, _ := strings.Cut(text, "/")
	link := statuslog.Link{Province: trust.Province(province)}
	if err := link.Subject.UnmarshalText([]byte(subject)); err != nil {
		r.successor = text
		return
	}

	r.event.Successor = &link
}

// request returns the row as an event for the node's preview.
func (r *statusRow) request() api.Event {
	e := api.EventOf(&r.event)
	if r.identifier != "" {
		e.Subject = nil
		e.Identifier = r.identifier
	}

	return e
}
