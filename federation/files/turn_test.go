package files

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/progress"
)

// A pacedSource delivers a file of stepCount times progress.Step bytes.
type pacedSource struct {
	firstByteDelay, timePerStep time.Duration
	stepCount                   int
}

func (pacedSource) String() string { return "paced source" }

func (s pacedSource) Fetch(ctx context.Context, _ string) ([]byte, error) {
	if err := delay.Sleep(ctx, s.firstByteDelay); err != nil {
		return nil, err
	}

	progress.FromContext(ctx).Add(1)
	for range s.stepCount {
		if err := delay.Sleep(ctx, s.timePerStep); err != nil {
			return nil, err
		}

		progress.FromContext(ctx).Add(progress.Step)
	}

	return nil, nil
}

// completesTurn reports whether u delivers a file while the offers of other sources are waiting.
func completesTurn(t *testing.T, u *upstream, waitingOffers ...*provinceOffer) bool {
	job := &syncJob{
		provinceSync: &provinceSync{Follower: new(Follower), sourceTimeout: minSourceTimeout, offers: waitingOffers},
		upstream:     u,
		mustYield:    u.hadLongTurn(),
	}
	_, err := job.fetchWithinTurn(t.Context(), "file")
	if job.isUpstreamSlow != (err != nil) {
		t.Errorf("isUpstreamSlow = %t after the error %v", job.isUpstreamSlow, err)
	}

	return err == nil
}

// A source may finish a slow download of three minutes. It loses its turn if it sends no first byte
// for 3 seconds, stalls for 11 seconds, or needs ten minutes in total.
func TestTurnLastsWhileADownloadMakesProgress(t *testing.T) {
	for name, test := range map[string]struct {
		source pacedSource
		want   bool
	}{
		"a slow link":        {pacedSource{timePerStep: 3 * time.Second, stepCount: 60}, true},
		"no response":        {pacedSource{firstByteDelay: 3 * time.Second}, false},
		"a stalled download": {pacedSource{timePerStep: 11 * time.Second, stepCount: 1}, false},
		"an endless trickle": {pacedSource{timePerStep: 3 * time.Second, stepCount: 200}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := completesTurn(t, &upstream{source: test.source}); got != test.want {
				t.Errorf("%s: the download completes: %t, want %t", name, got, test.want)
			}
		})
	}
}

// A source that needs a minute for a file may keep another source waiting once, but not twice,
// unless that source is slow too.
func TestSourceYieldsAfterALongTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowUpstream := &upstream{source: pacedSource{timePerStep: time.Second, stepCount: 60}}
		otherOffer := &provinceOffer{upstream: new(upstream), pendingEntries: make([]*manifestEntry, 1)}
		if !completesTurn(t, slowUpstream, otherOffer) {
			t.Error("the first long turn was interrupted")
		}

		if completesTurn(t, slowUpstream, otherOffer) {
			t.Error("a second long turn kept another source waiting")
		}

		otherOffer.upstream.lastLongTurnAt = time.Now()
		if !completesTurn(t, slowUpstream, otherOffer) {
			t.Error("a turn was interrupted for a source that is slow too")
		}
	})
}
