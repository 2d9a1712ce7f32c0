//go:build integration

package model_test

import "testing"

// This runs more histories than TestRules, from seeds that its default run does not reach, and
// checks that they exercise every verdict on every document.
func TestRulesReachEveryVerdict(t *testing.T) {
	const firstSeed = 1000
	checkSeeds(t, firstSeed, stepsForCoverage)
}
