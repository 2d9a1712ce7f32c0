package verdict_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestDisputeChangesOnlyItsField(t *testing.T) {
	for _, status := range []statuslog.Status{
		0,
		statuslog.StatusValid,
		statuslog.StatusSuspended,
		statuslog.StatusRevoked,
	} {
		t.Run(status.String(), func(t *testing.T) {
			w := newWorld(t)
			if status != 0 {
				w.state(status, now-9)
			}

			want := newWorldJudged(w)
			check := func(when string) {
				if got := w.judge(); !reflect.DeepEqual(got, want) {
					t.Errorf("%s, %s: Judge() = %+v, want %+v", status, when, got, want)
				}
			}

			e := statuslog.Event{Kind: statuslog.KindDispute, Status: statuslog.StatusDisputed, Effective: now - 5}
			w.say(zhejiang, statuslog.DisputeAuthority, 1, e)
			check("disputed by another province")
			w.say(shanghai, statuslog.DisputeAuthority, 1, e)
			want.DisputedSince = e.Effective
			check("disputed")
			e.Status = statuslog.StatusSettled
			want.DisputedSince = 0
			w.say(shanghai, statuslog.DisputeAuthority, 2, e)
			check("settled")
		})
	}
}

// newWorldJudged judges the ordinary credential in w.
func newWorldJudged(w *world) *verdict.Verdict {
	w.c = w.issue(claims(), keys().policeKey)
	return w.judge()
}
