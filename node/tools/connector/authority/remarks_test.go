package authority

import (
	"context"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var remarkColumns = []string{"reason", "sourceStatusCode"}

// A remarkRecorder notes the reason and the source status code of each event that a connector sends.
type remarkRecorder struct {
	remote.Signer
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

func TestOnlyFixedTermsArePublished(t *testing.T) {
	for _, c := range []struct {
		name, cells, wantRemarks string
	}{
		{"term", "停业,08", "停业|sync"},
		{"no reason", ",", "|sync"},
		{"name", "张三,李四", "|sync"},
		{"term followed by a name", "停业张三,", "|sync"},
		{"mark as the code", ",missing", "|sync"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOffline(t)
			recorder := &remarkRecorder{Signer: n}
			n.shared.Node.Signer = recorder
			n.assertSync(remarkColumns, "a,吊销,"+c.cells+" b,valid", "revoked")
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
			{rows: "ab,revoked,张三 cdefg,valid,李四", want: "revoked revoked"},
			{rows: "ab,revoked cdefg,valid", want: ""},
		},
		"remarks are added between a hold and its confirmation": {
			{rows: "abcdefg,valid", want: ""},
			{rows: "abc,revoked defg,valid", want: "other other other [held] [unconfirmed]"},
			{rows: "confirm abc,revoked,张三 defg,valid", want: "revoked revoked revoked"},
		},
		"a held row with a remark is reported as held": {
			{rows: "abcdefg,valid", want: ""},
			{rows: "abc,revoked,张三 defg,valid", want: "other other other [held] [unconfirmed]"},
		},
	}.runWithColumns(t, remarkColumns...)
}

// The node drops a mark that package statement does not know, and the connector could then not lift its own status.
func TestEveryMarkIsPublished(t *testing.T) {
	marks := []rules.Problem{rules.ProblemBadTime, rules.ProblemByPerson, rules.ProblemUnconfirmed}
	for p := rules.ProblemFuture; p <= rules.ProblemMissing; p++ {
		marks = append(marks, p)
	}

	for _, mark := range marks {
		e := statuslog.Event{Kind: statuslog.KindCredential, SourceStatusCode: "sync:" + mark.String()}
		if err := statement.CheckRemarks(&e); err != nil {
			t.Errorf("CheckRemarks(%q) = %v", e.SourceStatusCode, err)
		}
	}
}

// A verdict explains the first of these marks, so no other fault may get it.
func TestMarkOfUnreadableDate(t *testing.T) {
	for cells, want := range map[string]string{"soon,": "|sync:bad-time", ",soon": "|sync:malformed"} {
		n := newOffline(t)
		recorder := &remarkRecorder{Signer: n}
		n.shared.Node.Signer = recorder
		n.assertSync([]string{"expires", "effective"}, "a,valid,"+cells+" b,valid", "other [malformed]")
		if !slices.Equal(recorder.remarks, []string{want}) {
			t.Errorf("published remarks for %q = %q, want %q", cells, recorder.remarks, want)
		}
	}
}
