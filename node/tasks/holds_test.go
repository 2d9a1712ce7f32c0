package tasks

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry"
)

// Strangers cause refusals for 1,000 authorities, of which two have holds.
func TestHoldsAreOneTask(t *testing.T) {
	heldCounts := map[string]int{"1": 600, "2": 5, "quiet": 7}
	lastBatches := map[string]uint64{"quiet": 1}
	refusals := api.Refusals{Counts: []api.RefusalCount{{Authority: "quiet", Reason: reasonHeld, Last30Days: 1}}}
	for i := range 1000 {
		count := api.RefusalCount{Authority: fmt.Sprint(i), Name: "Bureau", Reason: reasonHeld, Last7Days: 1}
		refusals.Counts = append(refusals.Counts, count)
		lastBatches[count.Authority] = 1
	}

	callCount := 0
	countErr := errors.New("no leader")
	s := &service{holdsTurn: make(chan struct{}, 1), holdCounts: map[string]holdCount{}}
	s.cfg.CountHeld = func(_ *http.Request, authority string) (int, error) {
		callCount++
		return heldCounts[authority], countErr
	}
	assertSymptoms := func(r report, want ...string) {
		t.Helper()
		s.checkHolds(&r, new(http.Request), refusals, lastBatches)
		var got []string
		for _, task := range r.tasks {
			got = append(got, task.Symptom)
		}

		if !slices.Equal(got, want) {
			t.Errorf("symptoms = %q, want %q", got, want)
		}
	}

	assertSymptoms(report{}, "cannot determine whether changes are waiting for confirmation")

	countErr = nil
	assertSymptoms(report{}, "held licences and files: 605; their authorities: 2, including Bureau (1), Bureau (2)")

	callCount = 0
	assertSymptoms(report{isPublic: true}, "licences and files waiting for confirmation: 605")
	if callCount != 0 {
		t.Errorf("CountHeld was called %d times without a new batch, want 0", callCount)
	}

	clear(heldCounts)
	lastBatches["1"]++
	lastBatches["2"]++
	assertSymptoms(report{})
}

func TestStoppedAnchorsAreOneTask(t *testing.T) {
	stopped := slices.Repeat([]api.ExpiringCertificate{{Name: "Bureau", Kind: kindEnded}}, 1000)
	stopped[999].Kind = kindRevoked
	var r report
	r.checkAnchors(anchorProblems{stopped: stopped}, operatorAnchorAdvice)
	if len(r.tasks) != 1 {
		t.Fatalf("got %d tasks, want 1", len(r.tasks))
	}

	if got := strings.Count(r.tasks[0].Symptom, "Bureau"); got != maxNamesInTask {
		t.Errorf("the task names %d anchors, want %d", got, maxNamesInTask)
	}

	if got := r.tasks[0].Remedy; !strings.Contains(got, "new key") {
		t.Errorf("remedy = %q, want the advice to use a new key", got)
	}
}

func TestOfficerLearnsThatTheProvinceIsNotFresh(t *testing.T) {
	s := &service{host: &feature.Host{Clock: time.Now}}
	var r report
	s.checkOwnStanding(&r, &registry.View{LocalProvince: "310000"}, "bureau")
	if !r.hasTask("province") {
		t.Errorf("tasks = %v, want one of the kind province", r.tasks)
	}
}

func TestOnlyRefusalsOfHeldLicencesCauseACount(t *testing.T) {
	s := &service{holdsTurn: make(chan struct{}, 1), holdCounts: map[string]holdCount{}}
	s.cfg.CountHeld = func(*http.Request, string) (int, error) { return 1, nil }
	refusals := api.Refusals{Counts: []api.RefusalCount{{Authority: "1", Reason: "signer-unconfirmed", Last7Days: 1}}}

	var r report
	s.checkHolds(&r, new(http.Request), refusals, map[string]uint64{"1": 1})
	if len(r.tasks) > 0 {
		t.Errorf("tasks = %v, want none", r.tasks)
	}
}
