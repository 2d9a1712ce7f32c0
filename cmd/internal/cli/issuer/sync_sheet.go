package issuer

import (
	"os"
	"reflect"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/phrase"
)

// The spreadsheets in the state directory of a store.
const (
	authoritySheetFile = "authorities.csv"
	dryRunSheetFile    = "authorities-dry-run.csv"
)

// The columns of those spreadsheets that `hutong issuer confirm` reads.
var (
	authorityColumn = sheet.Column{NameEN: "authority", NameZH: "机构代码"}
	codeColumn      = sheet.Column{NameEN: "code", NameZH: "确认码"}
	consentColumn   = sheet.Column{NameEN: "consent", NameZH: "同意"}
)

var authoritySheetColumns = []sheet.Column{
	authorityColumn,
	{NameEN: "name", NameZH: "名称"},
	{NameEN: "rows", NameZH: "行数"},
	{NameEN: "reported", NameZH: "待核查行数"},
	{NameEN: "state", NameZH: "状态"},
	{NameEN: "cause", NameZH: "原因"},
	codeColumn,
	consentColumn,
}

// An authoritySheet is the spreadsheet with a line for each authority of a store, and for each code that has
// stray rows.
type authoritySheet struct {
	path     string
	language i18n.Language
	isDryRun bool // the codes cannot be confirmed

	written *connector.StoreOutcome // nil until the file is written
}

// update writes the file unless nothing has changed. It keeps the file of an earlier run until the
// authorities are known.
func (s *authoritySheet) update(store *connector.StoreOutcome) error {
	if len(store.Authorities) == 0 || reflect.DeepEqual(store, s.written) {
		return nil
	}

	if s.written == nil {
		atomicfile.RemoveTemporary(s.path)
	}

	var header []string
	for _, column := range authoritySheetColumns {
		header = append(header, s.language.Pick(column.NameZH, column.NameEN))
	}

	records := [][]string{header}
	for i := range store.Authorities {
		records = append(records, s.authorityRecord(&store.Authorities[i]))
	}

	for _, stray := range store.Strays {
		records = append(records, s.strayRecord(stray))
	}

	err := atomicfile.Write(s.path, func(f *os.File) error {
		_, err := f.Write(sheet.Encode(records))
		return err
	})
	if err == nil {
		s.written = store
	}

	return err
}

func (s *authoritySheet) authorityRecord(a *connector.AuthorityOutcome) []string {
	var causes []string
	if a.Error != "" {
		causes = append(causes, s.language.TranslateMessage(a.Error))
	}

	code := ""
	if a.Hold != nil {
		causes = append(causes, s.translate(describeHold(a)))
		if !s.isDryRun {
			code = a.Hold.Code
		}
	}

	if a.Undated > 0 {
		causes = append(causes, s.translate(phrase.New("valid rows without an expiry date: %d", a.Undated)))
	}

	return []string{
		a.Authority,
		a.Name,
		strconv.Itoa(a.Rows),
		strconv.Itoa(a.Reported),
		s.translate(describeState(a.State)),
		strings.Join(causes, " | "),
		code,
		"",
	}
}

func (s *authoritySheet) strayRecord(stray connector.StrayCount) []string {
	cause := phrase.New("no usable profile has this code; valid rows: %d", stray.Valid)
	if stray.Authority == "" {
		cause = phrase.New("the column authority is empty or not a credit code; valid rows: %d", stray.Valid)
	}

	state := s.translate(phrase.New("not connected"))
	return []string{stray.Authority, "", strconv.Itoa(stray.Rows), "", state, s.translate(cause), "", ""}
}

func (s *authoritySheet) translate(text phrase.Text) string { return s.language.Sprintf("%s", text) }

func describeState(state connector.AuthorityState) phrase.Text {
	switch state {
	case connector.StateUpToDate:
		return phrase.New("up to date")
	case connector.StateWaiting:
		return phrase.New("waiting for confirmation")
	case connector.StateLoading:
		return phrase.New("loading")
	default:
		return phrase.New("not up to date")
	}
}

// describeHold says what a person would confirm.
func describeHold(a *connector.AuthorityOutcome) phrase.Text {
	switch hold := a.Hold; {
	case hold.TakenOver:
		return phrase.New("another connector has taken over; remove the profile, or stop that connector and confirm")
	case hold.Replaces:
		return phrase.New("the authority has had another connector; stop it, then confirm; valid files or licences without a row, which become indeterminate: %d",
			hold.WithoutRow)
	case hold.AddsSource:
		return phrase.New("the authority has sources with other names; confirm only if this table is an additional one, because all verdicts about earlier times then become indeterminate")
	case hold.WithoutRow > 0:
		return phrase.New("no heartbeat; valid files or licences without a row, which become indeterminate when you confirm: %d",
			hold.WithoutRow)
	case hold.Rows == 0:
		return phrase.New("no heartbeat; the table has no row of this authority; correct the query, or remove the profile if its licences are elsewhere")
	case hold.Contained:
		return phrase.New("a mass change is on hold, and the other licences are not affected; no longer valid: %d; valid again: %d; bad rows: %d",
			hold.Adverse, hold.Lifted, hold.Flawed)
	default:
		return phrase.New("no heartbeat; the rows look incomplete or wrong; no longer valid: %d; valid again: %d; missing: %d; bad rows: %d",
			hold.Adverse, hold.Lifted, hold.Missing, hold.Flawed)
	}
}
