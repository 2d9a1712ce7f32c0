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
		source       pacedSource
		wantComplete bool
	}{
		"a slow link": {
			source:       pacedSource{timePerStep: 3 * time.Second, stepCount: 60},
			wantComplete: true,
		},
		"no response": {source: pacedSource{firstByteDelay: 3 * time.Second}, wantComplete: false},
		"a stalled download": {
			source:       pacedSource{timePerStep: 11 * time.Second, stepCount: 1},
			wantComplete: false,
		},
		"an endless trickle": {
			source:       pacedSource{timePerStep: 3 * time.Second, stepCount: 200},
			wantComplete: false,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := completesTurn(t, &upstream{source: test.source}); got != test.wantComplete {
				t.Errorf("%s: the download completes: %t, want %t", name, got, test.wantComplete)
			}
		})
	}
}

// A mirror downloads a province's files from one source at a time. A source that needs a minute for
// a file may finish once while another source is waiting. The second time it is interrupted, unless
// the waiting source has been slow too.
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
