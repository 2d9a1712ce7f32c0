//go:build integration

package operate

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A countingNode has a checkHistory and a clock that the test moves.
type countingNode struct {
	path    string
	now     time.Time
	metrics *route.Metrics
	history *checkHistory
}

func newCountingNode(t *testing.T) *countingNode {
	n := &countingNode{
		path: filepath.Join(t.TempDir(), "checks.json"),
		now:  time.Date(2030, 3, 31, 23, 59, 0, 0, trust.ChinaZone).UTC(),
	}
	n.restart()
	return n
}

// restart forgets everything that is not in the file, as a crash does.
func (n *countingNode) restart() {
	n.metrics = route.NewMetrics(nil)
	n.history = openCheckHistory(n.path, func() time.Time { return n.now }, slog.New(slog.DiscardHandler))
	n.history.SetMetrics(n.metrics)
}

func (n *countingNode) countVerdict(v *verdict.Verdict) {
	n.metrics.ObserveVerdict(v, "none", 0, false)
}

func (n *countingNode) saveAfter(d time.Duration) {
	n.now = n.now.Add(d)
	n.history.Save()
}

func (n *countingNode) statistics() api.CheckStatistics {
	return summarizeChecks([]dailyCounts{n.history.Counts()}, n.now)
}

// Checks are counted by Beijing day, province and first reason, across a restart. A referral to another
// province is not counted, and an unverified province is not named. The clock starts at 23:59 on
// 2030-03-31.
func TestChecksPerDay(t *testing.T) {
	revokedReason := verdict.CredentialRevoked.Reason()
	revoked := &verdict.Verdict{
		Result:  verdict.Invalid,
		Reasons: []verdict.Reason{revokedReason, verdict.Expired.Reason()},
		Issuer:  &verdict.Issuer{Province: "440000"},
	}
	validCode := &verdict.Verdict{Result: verdict.Valid, Home: &verdict.HomeAnswer{Province: "310000"}}
	forged := &verdict.Verdict{Result: verdict.Indeterminate, Credential: &verdict.Credential{Province: "990000"}}
	referral := &verdict.Verdict{Result: verdict.Indeterminate, Candidates: []verdict.Candidate{{Served: true}}}

	n := newCountingNode(t)
	n.countVerdict(revoked)
	n.saveAfter(time.Minute) // midnight in Beijing
	n.restart()
	for _, v := range []*verdict.Verdict{revoked, revoked, referral, validCode, validCode, forged} {
		n.countVerdict(v)
	}

	got := n.statistics()
	wantDays := []api.DailyChecks{
		{Date: "2030-03-31", Counts: api.ResultCounts{Invalid: 1}},
		{Date: "2030-04-01", Counts: api.ResultCounts{Valid: 2, Invalid: 2, Indeterminate: 1}},
	}
	if len(got.Days) != 30 || !slices.Equal(got.Days[28:], wantDays) {
		t.Errorf("days = %+v, want 30 that end with %+v", got.Days, wantDays)
	}

	wantProvinces := []api.ProvinceChecks{
		{Province: "440000", Counts: api.ResultCounts{Invalid: 3}},
		{Province: "310000", Counts: api.ResultCounts{Valid: 2}},
		{Counts: api.ResultCounts{Indeterminate: 1}},
	}
	if !slices.Equal(got.Provinces, wantProvinces) {
		t.Errorf("provinces = %+v, want %+v", got.Provinces, wantProvinces)
	}

	if len(got.Reasons) != 1 {
		t.Fatalf("reasons = %+v, want one", got.Reasons)
	}

	reason := got.Reasons[0]
	if got, want := reason.Code, revokedReason.Code; got != want {
		t.Errorf("reason = %v, want %v", got, want)
	}

	if got := reason.Counts.Total(); got != 3 {
		t.Errorf("checks with that reason = %v, want 3", got)
	}
}

func TestCheckHistoryKeepsThirtyDays(t *testing.T) {
	valid := &verdict.Verdict{Result: verdict.Valid}
	n := newCountingNode(t)
	for range 100 {
		n.saveAfter(24 * time.Hour)
		n.countVerdict(valid)
	}

	// The clock is a year ahead for one check.
	n.saveAfter(365 * 24 * time.Hour)
	n.countVerdict(valid)
	n.saveAfter(-365 * 24 * time.Hour)
	n.restart()

	if got := n.statistics().Provinces[0].Counts.Valid; got != 30 {
		t.Errorf("checks in the last 30 days = %d, want 30", got)
	}

	if got := len(n.history.Counts().Days); got > maxStoredDays {
		t.Errorf("%d days are stored, want at most %d", got, maxStoredDays)
	}
}

func TestCheckHistoryStartsAgainAfterCorruption(t *testing.T) {
	n := newCountingNode(t)
	n.saveAfter(time.Hour)
	if err := os.WriteFile(n.path, []byte(`{"days":`), 0o600); err != nil {
		t.Fatal(err)
	}

	n.restart()
	if got := n.history.Counts().Since; got != trust.TimeOf(n.now) {
		t.Errorf("counting began at %v, want the time of the restart, %v", got, n.now)
	}
}
