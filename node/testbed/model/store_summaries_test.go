package model_test

import (
	"maps"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"

	"github.com/hutong-project/hutong/trust/verdict"
)

const summariesPath = "/v1/authority/summaries"

// Each licence whose row says valid either passes, or is counted with its cause.
func TestStoreCountsWhatIsTurnedAway(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.runOnce()
		w.stateAsOfficer("suspended", 1, 0)
		w.stateAsOfficer("revoked", 2, 0)
		w.setStatus("gibberish", 3, 0)
		w.setStatus("revoked", 4, 0)
		w.sleep(time.Second)
		w.runOnce()

		passing := 0
		for authority := range storeAuthorityCount {
			for serial := range licencesPerAuthority {
				if w.judge(licenceRef{authority, serial}).Result == verdict.Valid {
					passing++
				}
			}
		}

		gaps := w.outcome.Gaps
		want := map[string]int{"by-person": 1, "final": 1, "unknown-status": 1}
		if !maps.Equal(gaps.Problems, want) || gaps.InForce-gaps.TurnedAway != passing {
			t.Errorf("gaps = %+v while %d licences pass, want the problems %v", gaps, passing, want)
		}
	})
}

// The first authority's load is refused, and the last has no profile.
func TestStoreCountsLicencesThatAreNotLoaded(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.setStatus("gibberish", 0, 0)
		w.change(func() { w.profiles = w.profiles[:storeAuthorityCount-1] })
		w.runOnce()

		gaps := w.outcome.Gaps
		isRight := gaps.Problems[api.ProblemNotLoaded] == licencesPerAuthority && gaps.Strays == licencesPerAuthority
		if !isRight || gaps.InForce != storeAuthorityCount*licencesPerAuthority {
			t.Errorf("gaps = %+v, want all licences of both authorities", gaps)
		}

		if got := w.requestCounts[summariesPath]; got != storeAuthorityCount-1 {
			t.Errorf("summaries = %d, want one for each profile", got)
		}
	})
}
