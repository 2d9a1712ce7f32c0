package tasks

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/summaries"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// The node does not import the connector, so this test keeps their names in step.
func TestEveryProblemOfTheConnectorIsAcceptedAndExplained(t *testing.T) {
	for problem := rules.Problem(1); problem <= rules.ProblemNoInterval; problem++ {
		name := problem.String()
		summary := api.SourceSummary{Source: "main", Problems: map[string]int{name: 1}}
		if err := summary.Check(); err != nil {
			t.Errorf("Check(%s) = %v, want nil", name, err)
		}

		if _, got := ExplainCause(name); got != api.IsBlockingProblem(name) {
			t.Errorf("ExplainCause(%s) = %v, want %v", name, got, !got)
		}
	}
}

func TestSelectWorst(t *testing.T) {
	var authorities []summaries.AuthorityCounts
	for i, flawed := range []int{3, 0, 9, 3, 1} {
		counts := summaries.Counts{Flawed: flawed}
		authorities = append(authorities, summaries.AuthorityCounts{Authority: fmt.Sprint(i), Counts: counts})
	}

	for limit, want := range map[int][]string{0: nil, 2: {"2", "0"}, 9: {"2", "0", "3", "4"}} {
		worst, count := selectWorst(authorities, limit, summaries.Counts.TurnedAway)
		var got []string
		for _, a := range worst {
			got = append(got, a.Authority)
		}

		if !slices.Equal(got, want) || count != 4 {
			t.Errorf("selectWorst(%d) = %v, %d, want %v, 4", limit, got, count, want)
		}
	}
}
