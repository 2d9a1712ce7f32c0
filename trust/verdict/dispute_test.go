package verdict_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Whatever the status of a Shanghai credential, an open dispute in Shanghai's log sets
// DisputedSince and changes nothing else in the verdict.
func TestDisputeChangesOnlyItsField(t *testing.T) {
	for _, status := range []statuslog.Status{
		noStatus,
		statuslog.StatusValid,
		statuslog.StatusSuspended,
		statuslog.StatusRevoked,
	} {
		t.Run(status.String(), func(t *testing.T) {
			w := newWorld(t)
			if status != noStatus {
				w.logStatus(status, now-9)
			}

			want := judgeDefaultCode(w)
			assertVerdict := func(when string) {
				if got := w.judge(); !reflect.DeepEqual(got, want) {
					t.Errorf("%s, %s: Judge() = %+v, want %+v", status, when, got, want)
				}
			}

			e := statuslog.Event{Kind: statuslog.KindDispute, Status: statuslog.StatusDisputed, Effective: now - 5}
			w.logEvent(zhejiang, statuslog.DisputeAuthority, 1, e)
			assertVerdict("disputed by another province")
			w.logEvent(shanghai, statuslog.DisputeAuthority, 1, e)
			want.DisputedSince = e.Effective
			assertVerdict("disputed")
			e.Status = statuslog.StatusSettled
			want.DisputedSince = 0
			w.logEvent(shanghai, statuslog.DisputeAuthority, 2, e)
			assertVerdict("settled")
		})
	}
}

// judgeDefaultCode replaces the credential with the default code and judges it.
func judgeDefaultCode(w *world) *verdict.Verdict {
	w.cred = w.issueCode(defaultClaims(), keys().policeKey)
	return w.judge()
}
