package route

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A fakeCluster records what a request waits for.
type fakeCluster struct {
	RegistryReader
	hasCaughtUp bool
	leaderErr   error
	waits       []string
}

func (f *fakeCluster) HasCaughtUp() bool { return f.hasCaughtUp }

func (f *fakeCluster) Linearize(context.Context) error {
	f.waits = append(f.waits, "leader")
	return f.leaderErr
}

func (f *fakeCluster) WaitApplied(_ context.Context, index uint64) error {
	f.waits = append(f.waits, fmt.Sprint("entry ", index))
	return nil
}

func TestAwaitConsistency(t *testing.T) {
	for _, test := range []struct {
		name      string
		cluster   fakeCluster
		level     string
		index     uint64
		wantWaits string
	}{
		{"an ordinary check", fakeCluster{hasCaughtUp: true}, "local", 0, ""},
		{"a client reads its own write", fakeCluster{hasCaughtUp: true}, "", 7, "entry 7"},
		{"a client needs every write", fakeCluster{hasCaughtUp: true}, "linearizable", 0, "leader, entry 0"},
		{"a restarted node may be missing a revocation", fakeCluster{}, "local", 0, "leader, entry 0"},
		{"a restarted node has no leader", fakeCluster{leaderErr: consensus.ErrNoLeader}, "", 0, "leader"},
	} {
		cluster := &test.cluster
		err := Registry{cluster, cluster}.AwaitConsistency(t.Context(), test.level, test.index)
		if !errors.Is(err, cluster.leaderErr) {
			t.Errorf("%s: AwaitConsistency() = %v, want %v", test.name, err, cluster.leaderErr)
		}

		if got := strings.Join(cluster.waits, ", "); got != test.wantWaits {
			t.Errorf("%s: waited for %q, want %q", test.name, got, test.wantWaits)
		}
	}
}

func TestConsistencyParameters(t *testing.T) {
	for level, want := range map[string]string{"": "", "local": "", "linearizable": "", "strong": "malformed"} {
		if got := problemCode(CheckConsistencyLevel(level)); got != want {
			t.Errorf("CheckConsistencyLevel(%q) = %q, want %q", level, got, want)
		}
	}

	for text, want := range map[string]string{"": "", "7": "", "-1": "malformed", "9007199254740992": "malformed"} {
		if _, err := ParseIndex(text); problemCode(err) != want {
			t.Errorf("ParseIndex(%q) = %v, want %q", text, err, want)
		}
	}
}

func TestFreshnessIsCachedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if !NewShared(Config{}).IsFresh() {
			t.Error("IsFresh() without a check = false, want true")
		}

		isFresh := true
		shared := NewShared(Config{IsFresh: func() bool { return isFresh }})
		shared.IsFresh()
		isFresh = false
		if !shared.IsFresh() {
			t.Error("IsFresh() at once = false, want the cached result")
		}

		time.Sleep(time.Second) // fake time
		if shared.IsFresh() {
			t.Error("IsFresh() after a second = true, want false")
		}
	})
}

func TestEachCheckIsCountedOnce(t *testing.T) {
	type counts = map[CheckLabels]uint64

	reasons := []verdict.Reason{{Code: "credential-revoked"}}
	for _, test := range []struct {
		name       string
		verdict    verdict.Verdict
		isFollowUp bool
		want       counts
	}{
		{
			name: "a valid licence with a note",
			verdict: verdict.Verdict{
				Result:  verdict.Valid,
				Reasons: reasons,
				Issuer:  &verdict.Issuer{Province: "310000"},
			},
			want: counts{{Result: verdict.Valid, Province: "310000"}: 1},
		},
		{
			name: "an answer from the home province",
			verdict: verdict.Verdict{
				Result:  verdict.Invalid,
				Reasons: reasons,
				Home:    &verdict.HomeAnswer{Province: "330000"},
			},
			want: counts{{Result: verdict.Invalid, Reason: "credential-revoked", Province: "330000"}: 1},
		},
		{
			name:    "an unreadable photo",
			verdict: verdict.Verdict{Result: verdict.NotRead},
			want:    counts{{Result: verdict.NotRead}: 1},
		},
		{name: "a follow-up for the receipt", verdict: verdict.Verdict{Result: verdict.Valid}, isFollowUp: true},
		{
			name:    "a code that is sent on to its home",
			verdict: verdict.Verdict{Result: verdict.NotRead, Candidates: []verdict.Candidate{{Served: true}}},
		},
	} {
		metrics := NewMetrics(nil)
		metrics.ObserveVerdict(&test.verdict, "HT1", time.Millisecond, test.isFollowUp)
		if got := metrics.CheckCounts(); !maps.Equal(got, test.want) {
			t.Errorf("%s: CheckCounts() = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestMetricsAreOptional(t *testing.T) {
	var metrics *Metrics
	metrics.ObserveVerdict(new(verdict.Verdict), "HT1", time.Millisecond, false)
	if got := metrics.CheckCounts(); got != nil {
		t.Errorf("CheckCounts() = %v, want nil", got)
	}

	guard := NewGuard(NewShared(Config{}), newTokens(), nil)
	guard.RecordRefusal(newRequest("/", ""), "rate-limit", 429)
	if got := serve(guard, Route{Policy: OperatorOnly}, newRequest("/", "")).Code; got != 401 {
		t.Errorf("status = %d, want 401", got)
	}
}
