package tasks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry"
)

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
