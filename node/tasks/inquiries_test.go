package tasks

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestRecentRefusalsAreOneTaskForEachReason(t *testing.T) {
	for _, reason := range []verdict.Code{"signer-unconfirmed", "file-status-not-stated", "status-unknown"} {
		for want := range 2 {
			count := api.RefusalCount{Reason: reason, Last7Days: uint64(want), Last30Days: 1}
			refusals := api.Refusals{Counts: slices.Repeat([]api.RefusalCount{count}, 1000)}
			var operator, officer report
			operator.checkRefusals(refusals)
			officer.checkOwnRefusals(refusals)
			if len(operator.tasks) != want || len(officer.tasks) != want {
				t.Errorf("%s: got %d and %d tasks, want %d", reason, len(operator.tasks), len(officer.tasks), want)
			}
		}
	}
}
