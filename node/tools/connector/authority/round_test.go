package authority

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The daily limit is two changes of each kind. Larger or suspicious changes are not sent until a person
// confirms them.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. Each step
// expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems] reported
// (held: waits for "confirm").
func TestMassChangeLimit(t *testing.T) {
	syncScenarios{
		"a first load is mostly adverse": {
			{rows: "abc,revoked d,valid", want: "[held] [unconfirmed]"},
			{rows: "confirm abc,revoked d,valid", want: "revoked revoked revoked"},
		},
		"a first load is half adverse": {
			{rows: "abc,revoked def,valid", want: "revoked revoked revoked"},
		},
		"a first load has only flaws": {
			{rows: "a,valid,soon", want: "[held] [malformed]"},
		},
		"small changes add up": {
			{rows: "abc,valid", want: ""},
			{rows: "ab,revoked c,valid", want: "revoked revoked"},
			{rows: "abc,revoked", want: "other [held] [unconfirmed]"},
		},
		"a later revocation does not wait": {
			{rows: "abcd,valid", want: ""},
			{rows: "abc,suspended d,valid", want: "other other other [held] [unconfirmed]"},
			{rows: "abc,suspended d,revoked", want: "revoked [held] [unconfirmed]"},
			{rows: "abc,valid d,revoked", want: "valid valid valid [dropped]"},
		},
		"rows vanish": {
			{rows: "abcd,valid", want: ""},
			{rows: "a,revoked", want: "revoked [held] [missing]"},
			{rows: "confirm a,revoked", want: "other other other [missing]"},
			{rows: "a,revoked bcd,valid", want: "[held] [missing] [unconfirmed]"},
		},
		"the table is empty": {
			{rows: "a,valid", want: ""},
			{rows: "", want: "[held] [missing]"},
			{rows: "a,valid", want: ""},
		},
		"a backup without times": {
			{rows: "a,suspended b,revoked", want: "revoked suspended"},
			{rows: "ab,valid", want: "[final] [held] [unconfirmed]"},
		},
		"many expiry dates move into the past": {
			{rows: "abc,valid", want: ""},
			{rows: "abc,valid,2020-01-01", want: "other other other [held] [unconfirmed]"},
			{rows: "a,valid bc,valid,2020-01-01", want: "valid [held] [unconfirmed]"},
			{rows: "confirm a,valid bc,valid,2020-01-01", want: "valid+end valid+end"},
		},
		"a status follows the expiry date": {
			{rows: "abc,valid,2020-01-01", want: "valid+end valid+end valid+end"},
			{rows: "abc,lapsed,2020-01-01", want: "lapsed lapsed lapsed"},
		},
		"a revocation names no licence": {
			{rows: "ab,valid ?,revoked", want: "[no-licence]"},
			{rows: "ab,valid", want: ""},
		},
	}.runWithColumns(t, "expires")
}

// A valid version 2 of a licence ("a2") supersedes version 1 ("a"), unless that is already revoked or an
// officer has suspended it.
//
// Rows are "licences,status,other columns", with one letter per licence. "officer" rows are entered by
// hand. Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the
// [problems] reported (by-person: an officer's decision prevails).
func TestVersionsOfALicence(t *testing.T) {
	syncScenarios{
		"a higher version supersedes": {
			{rows: "a,valid a2,valid", want: "superseded valid"},
			{rows: "a2,valid", want: ""},
		},
		"a lower one keeps its final status": {
			{rows: "a,revoked a2,valid", want: "revoked valid"},
		},
		"not before it is active": {
			{rows: "a,valid a2,not-active", want: "not-active"},
		},
		"not past a person's suspension": {
			{rows: "officer a,suspended", want: "suspended"},
			{rows: "a2,valid", want: "[by-person]"},
			{rows: "officer a,valid", want: "valid"},
			{rows: "a2,valid", want: "superseded valid"},
		},
	}.runWithColumns(t)

	syncScenarios{
		"a held version gets its date once it is released": {
			{rows: "officer a,suspended", want: "suspended"},
			{rows: "a2,valid,2999-01-01", want: "[by-person]"},
			{rows: "a2,valid,2020-01-01", want: "[by-person]"},
			{rows: "officer a,valid", want: "valid"},
			{rows: "a2,valid,2020-01-01", want: "superseded valid+end"},
		},
	}.runWithColumns(t, "expires")
}

// A licence's first expiry date is sent only when it is near or past, and an unreadable one ("soon") makes
// a valid licence indeterminate. A file is affirmed and revoked with its row.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. Each step
// expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems] reported.
func TestExpiryDatesAndFiles(t *testing.T) {
	digest := rangeText(1)
	syncScenarios{
		"an expiry date is sent at once": {
			{rows: "a,valid,2999-01-01", want: "valid+end"},
			{rows: "a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,soon", want: "other [malformed]"},
			{rows: "a,valid,2999-01-01", want: "valid+end"},
			{rows: "a,valid,2999-01-01", want: ""},
		},
		"a new row has an unreadable expiry date": {
			{rows: "a,valid,soon b,valid", want: "other [malformed]"},
			{rows: "a,valid,2020-01-01 b,valid", want: "valid+end"},
		},
		"an unreadable expiry date still supersedes": {
			{rows: "a2,valid,soon b,valid", want: "other superseded [malformed]"},
		},
		"an unreadable expiry date hides no revocation": {
			{rows: "a,revoked,soon b,valid", want: "revoked [bad-time]"},
		},
		"a file follows its row": {
			{rows: "a,valid,长期," + digest, want: "affirmation-valid valid+end"},
			{rows: "a,valid,长期," + digest, want: ""},
			{rows: "a,revoked,," + digest, want: "file-revoked revoked"},
		},
		"a malformed digest": {
			{rows: "a,valid ?,revoked,,xyz", want: "[bad-digest]"},
		},
	}.runWithColumns(t, "expires", "digest")
}

// A supersession is undone only if it is corrected after the higher version has got a final status.
func TestIsRestored(t *testing.T) {
	lower := rules.Row{Key: placeholderKey}
	higher := rules.Row{Key: rules.NewRowKey(statuslog.KindCredential, trust.Subject{2})}
	superseded := rules.Row{Key: lower.Key, Status: statuslog.StatusSuperseded}
	corrected := rules.Row{Key: lower.Key, Status: statuslog.StatusValid}
	ended := rules.Row{Key: higher.Key, Status: statuslog.StatusCancelled}
	for name, c := range map[string]struct {
		log  []rules.Row
		want bool
	}{
		"corrected after the end":       {[]rules.Row{superseded, ended, corrected}, true},
		"corrected before the end":      {[]rules.Row{superseded, corrected, ended}, false},
		"the higher version has no end": {[]rules.Row{superseded, corrected}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			for i, r := range c.log {
				e := r.ToEvent(r.Key.Subject(), dayOne)
				if r.Status == corrected.Status {
					e.Corrects = &statuslog.EventRef{}
				}

				trusttest.Must(0, n.Append(t.Context(), uint64(i), []statuslog.Event{e}))
			}

			v := n.store.NewView()
			if got := v.IsSupersessionUndone(&lower, &higher); got != c.want {
				t.Errorf("IsSupersessionUndone() = %v, want %v", got, c.want)
			}

			v.Close()
		})
	}
}

// An officer suspends a licence under a subject key that is newer than the last read of its row. The
// suspension must survive the row's deletion and its return. Both passes send no event, and only report a
// [problem].
func TestRowDeletedAfterKeyRotation(t *testing.T) {
	columns := []string{"expires", "digest"}
	for name, rowFormat := range map[string]string{
		"identifier": "a,%s,never",
		"file":       "?,%s,never," + rangeText(1),
	} {
		t.Run(name, func(t *testing.T) {
			const otherRow = "b,valid,never "
			n := newOffline(t)
			wholeTable := otherRow + fmt.Sprintf(rowFormat, "valid")
			n.syncRows(columns, wholeTable)

			n.rotateSubjectKey()
			n.syncRows(columns, "officer "+fmt.Sprintf(rowFormat, "suspended"))

			if got, want := n.syncRows(columns, otherRow), "[missing]"; got != want {
				t.Errorf("after the deletion: %q, want %q", got, want)
			}

			if got, want := n.syncRows(columns, wholeTable), "[by-person]"; got != want {
				t.Errorf("after the row's return: %q, want %q", got, want)
			}
		})
	}
}

// The table has a revoked licence and a faulty row for a file. The revocation is sent, the fault is
// reported as the [problem], and the log says how to fix it.
func TestRejectedRowsGetAdvice(t *testing.T) {
	for name, test := range map[string]struct{ fields, problem, advice string }{
		"no expiry date": {"1,," + rangeText(1), "[bad-time]", "长期"},
		"no licence key": {",长期," + rangeText(1), "[no-key]", "primary key"},
		"a checksum":     {"1,长期," + trust.Digest{1}.String(), "[bad-digest]", "range:"},
		"a wrong path":   {"1,长期,,no/such/file.pdf", "[unreadable-file]", "check its path"},
		"a URL":          {"1,长期,,https://bucket.example/1.pdf", "[file-is-url]", "mount the bucket"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			rows := "a,revoked ?,valid," + test.fields
			got := n.syncRows([]string{"licence", "expires", "digest", "file"}, rows)
			if want := "revoked " + test.problem; got != want {
				t.Errorf("syncRows(%s) = %q, want %q", rows, got, want)
			}

			if !strings.Contains(n.logged.String(), test.advice) {
				t.Errorf("log = %q, want %q in it", &n.logged, test.advice)
			}
		})
	}
}

// Between two comparisons the connector reads only the rows that have changed. The table starts with
// licence a and version 2 of licence b, both valid. want is the status of the row that such a read queues
// for sending, if any.
func TestReadOfChanges(t *testing.T) {
	for _, c := range []struct {
		name, rows       string
		comparisonFailed bool
		want             string
	}{
		{name: "nothing new", rows: "a,valid", want: ""},
		{name: "a new licence", rows: "c,valid", want: "valid"},
		{name: "a new licence after a failure", rows: "c,valid", comparisonFailed: true, want: ""},
		{name: "a revocation after a failure", rows: "a,revoked", comparisonFailed: true, want: "revoked"},
		{name: "a lower version without the higher one", rows: "b,valid", want: ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOffline(t)
			n.syncRows(nil, "a,valid b2,valid")
			n.source = newExport(nil, c.rows)
			if c.comparisonFailed {
				n.table.comparisonErr = errors.New("the server hangs")
			}

			trusttest.Must(0, n.storePoll(t.Context(), nil, n.readShare(time.Now())))

			var pending []string
			v := n.store.NewView()
			for r := range v.Rows(state.TablePending) {
				pending = append(pending, r.Status.String())
			}

			v.Close()
			if got := strings.Join(pending, " "); got != c.want {
				t.Errorf("the pending rows = %q, want %q", got, c.want)
			}
		})
	}
}

func TestSourcesThatAreRefused(t *testing.T) {
	id := licenceOf(localAuthority)
	for _, test := range []struct {
		name string
		rows string
		want error
	}{
		{
			"local identifier",
			"identifier,status\n" + id + ",revoked\nlocal:T:A:沪1,valid",
			statement.ErrLocalNumber,
		},
		{"local number column", "identifier,localNumber,status\n" + id + ",N1,revoked", statement.ErrLocalNumber},
		{"Chinese local number column", "证照编号,状态\nN1,吊销", statement.ErrLocalNumber},
		{"local number in JSON", `{"identifier":"` + id + `","localNumber":"N1"}`, statement.ErrLocalNumber},
		{"predecessor column", "identifier,status,predecessor\n" + id + ",valid,", statement.ErrPredecessor},
		{"predecessor in JSON", `{"identifier":"` + id + `","predecessor":{}}`, statement.ErrPredecessor},
		{"only printed numbers", "identifier,status\nN1,valid\n沪字第2号,valid", source.ErrOnlyPrintedNumbers},
		{"a printed number and an identifier", "identifier,status\nN1,valid\n" + id + ",valid", nil},
		{"verbatim identifier", "identifier,status\nverbatim:N1,revoked", nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newOffline(t)
			n.source = source.File{Content: strings.NewReader(test.rows)}
			if err := n.refreshTableCopy(); !errors.Is(err, test.want) {
				t.Errorf("comparing %q = %v, want %v", test.rows, err, test.want)
			}
		})
	}
}

// The revocations of all licences are held twice and then taken back, so the file of dropped statuses grows twice.
func TestReportsAreSafeInSpreadsheets(t *testing.T) {
	n := newOffline(t)
	for _, status := range []string{"正常", "吊销", "正常", "吊销", "正常"} {
		rows := numberedRows(1, 5, "0000000000000000000000000000000$N,"+status) + "310115202600012342,吊销\n"
		n.syncFile(exportOf("handle,status", rows))
	}

	for name, want := range map[string]string{
		report.File:        "\n'310115202600012342,",
		report.DroppedFile: "\n'00000000000000000000000000000001,",
	} {
		text := string(trusttest.Must(os.ReadFile(filepath.Join(n.folder.Dir(), name))))
		if strings.LastIndex(text, sheet.ByteOrderMark) != 0 {
			t.Errorf("%s = %q, want one byte order mark, at the start", name, text)
		}

		if !strings.Contains(text, want) {
			t.Errorf("%s = %q, want it to contain %q", name, text, want)
		}
	}
}
