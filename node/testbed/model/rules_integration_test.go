//go:build integration

package model_test

import "testing"

// This runs more histories than TestRules, from seeds that its default run does not reach, and
// checks that they exercise every verdict on every document.
func TestRulesReachEveryVerdict(t *testing.T) {
	const firstSeed, steps = 1000, 2000
	counts := checkSeeds(t, firstSeed, steps)
	if counts.counts[[3]string{"passes", "skipping rows", "run"}] == 0 {
		t.Error("no comparison has skipped a row, so the histories check too little")
	}

	for _, name := range anyDocument {
		for _, answer := range []string{"valid", "unknown", "invalid"} {
			if counts.counts[[3]string{"verdicts", name, answer}] == 0 {
				t.Errorf("no verdict on %s was %s, so the histories check too little", name, answer)
			}
		}
	}
}
