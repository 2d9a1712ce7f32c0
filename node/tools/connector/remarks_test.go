package connector

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var remarkColumns = []string{"reason", "sourceStatusCode"}

// A remarkRecorder notes the reason and the source status code of each event that a connector sends.
type remarkRecorder struct {
	Signer
	remarks []string
}

func (r *remarkRecorder) Append(ctx context.Context, number uint64, events []statuslog.Event) error {
	for _, e := range events {
		if e.Status != statuslog.StatusValid {
			r.remarks = append(r.remarks, e.Reason+"|"+e.SourceStatusCode)
		}
	}

	return r.Signer.Append(ctx, number, events)
}

func TestOnlyListedReasonsArePublished(t *testing.T) {
	for _, c := range []struct {
		name, cells, wantResult, wantRemarks string
	}{
		{"listed reason", "停业,08", "revoked", "停业|sync:08"},
		{"no reason", ",", "revoked", "|sync:吊销"},
		{"name", "张三,08", "revoked [bad-reason]", "|sync:08"},
		{"listed reason followed by a name", "停业张三,", "revoked [bad-reason]", "|sync:吊销"},
		{"mobile number as the code", "停业,13800138000", "revoked [bad-reason]", "停业|sync"},
		{"overlong code", "," + strings.Repeat("a", 65), "revoked [bad-reason]", "|sync"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOfflineConnector(t)
			recorder := &remarkRecorder{Signer: n}
			n.cfg.Signer = recorder
			n.cfg.Reasons = []string{"停业"}
			n.assertSync(remarkColumns, "a,吊销,"+c.cells+" b,valid", c.wantResult)
			if want := []string{c.wantRemarks}; !slices.Equal(recorder.remarks, want) {
				t.Errorf("published remarks = %q, want %q", recorder.remarks, want)
			}
		})
	}
}

// The daily limit is two changes of each kind, and a first load may have two flawed rows.
func TestRemarksHoldNothingBack(t *testing.T) {
	syncScenarios{
		"every row of a first load has a remark": {
			{rows: "ab,revoked,张三 cdefg,valid,李四", want: "revoked revoked [bad-reason]"},
			{rows: "ab,revoked cdefg,valid", want: ""},
		},
		"remarks are added between a hold and its confirmation": {
			{rows: "abcdefg,valid", want: ""},
			{rows: "abc,revoked defg,valid", want: "other other other [held] [unconfirmed]"},
			{rows: "confirm abc,revoked,张三 defg,valid", want: "revoked revoked revoked [bad-reason]"},
		},
		"a held row with a remark is reported as held": {
			{rows: "abcdefg,valid", want: ""},
			{rows: "abc,revoked,张三 defg,valid", want: "other other other [held] [unconfirmed]"},
		},
	}.runWithColumns(t, remarkColumns...)
}

// Release 1.2 has held three revocations, and a person has confirmed them before the upgrade.
func TestUpgradeKeepsConfirmation(t *testing.T) {
	for name, storeAsBefore := range map[string]func(*rules.Row){
		"stored with its remark": func(r *rules.Row) { r.Reason = "张三" },
		"stored with a flaw":     func(r *rules.Row) { r.Flaw = rules.ProblemBadReason },
	} {
		t.Run(name, func(t *testing.T) {
			n := newOfflineConnector(t)
			n.assertSync(remarkColumns, "abcdefg,valid", "")
			n.assertSync(remarkColumns, "abc,revoked defg,valid", "other other other [held] [unconfirmed]")

			v := n.store.newView()
			w := n.store.newWriteBatch()
			for r := range v.rows(tablePending) {
				storeAsBefore(r)
				w.setRow(tablePending, r)
			}

			trusttest.Must(0, v.close())
			trusttest.Must(0, w.commit(false))

			recorder := &remarkRecorder{Signer: n}
			n.cfg.Signer = recorder
			n.assertSync(remarkColumns, "confirm abc,revoked,张三 defg,valid", "revoked revoked revoked [bad-reason]")
			n.assertSync(remarkColumns, "abc,revoked,张三 defg,valid", "[bad-reason]")
			if published := strings.Join(recorder.remarks, " "); strings.Contains(published, "张三") {
				t.Errorf("published remarks = %q, want no name", published)
			}
		})
	}
}

func TestDryRunShowsDistinctReasons(t *testing.T) {
	var freeText strings.Builder
	for i := range maxShownReasons + 1 {
		fmt.Fprintf(&freeText, " b,valid,remark%d", i)
	}

	listed := []string{"停业"}
	for _, c := range []struct {
		name, rows string
		want       ReasonSummary
	}{
		{"terms", "bc,valid,迁出 d,valid,欠费", ReasonSummary{Listed: listed, Unlisted: []string{"欠费", "迁出"}}},
		{"mobile number", "b,valid,张三 c,valid,13800138000 d,valid,李四", ReasonSummary{Listed: listed, IsFreeText: true}},
		{"many values", freeText.String(), ReasonSummary{Listed: listed, IsFreeText: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOfflineConnector(t)
			n.cfg.DryRun = true
			n.cfg.Reasons = listed
			n.cfg.Source = newExport(remarkColumns, "a,revoked,停业 "+c.rows)
			trusttest.Must(0, n.refreshTableCopy())
			if got := n.lastComparison.reasons; !reflect.DeepEqual(got, c.want) {
				t.Errorf("reasons = %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestOpenRefusesUnpublishableReasons(t *testing.T) {
	for _, reason := range []string{"张三13800138000", "张三\n"} {
		_, err := Open(Config{StateDir: t.TempDir(), Reasons: []string{"停业", reason}})
		if err == nil || strings.Contains(err.Error(), "张三") {
			t.Errorf("Open() with the reason %q = %v, want an error that does not quote it", reason, err)
		}
	}
}
