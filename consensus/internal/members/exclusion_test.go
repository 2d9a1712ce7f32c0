//go:build integration

package members

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// Only a majority of the voters stops a node. An excluded node participates only if a majority,
// including itself, accepts it.
func TestCountExclusionVotes(t *testing.T) {
	const keepsRunning = 0 // in place of an exit code
	const isIsolated, notIsolated = true, false
	const (
		accepted  = statusAccepted
		removed   = statusRemoved
		duplicate = statusDuplicate
		elsewhere = statusWrongAddress
		retry     = statusRetryLater
		silent    = 99
	)
	for _, test := range []struct {
		name     string
		answers  []handshakeStatus // of n2, n3, …; this node is n1
		exitCode int
		isolated bool
	}{
		{"alone", nil, keepsRunning, notIsolated},
		{"nobody is there", []handshakeStatus{silent, silent}, keepsRunning, notIsolated},
		{"one of two excludes", []handshakeStatus{removed}, keepsRunning, isIsolated},
		{"one of three excludes, one welcomes", []handshakeStatus{removed, accepted}, keepsRunning, notIsolated},
		{"one of three excludes, one is away", []handshakeStatus{removed, silent}, keepsRunning, isIsolated},
		{"one of three excludes, one does not know", []handshakeStatus{removed, retry}, keepsRunning, isIsolated},
		{"two of three exclude", []handshakeStatus{removed, removed}, replica.ExitRemoved, notIsolated},
		{
			"two of three see a twin, for two reasons",
			[]handshakeStatus{duplicate, elsewhere},
			replica.ExitDuplicate,
			notIsolated,
		},
		{
			"two of three exclude, for different reasons",
			[]handshakeStatus{removed, duplicate},
			keepsRunning,
			isIsolated,
		},
		{"one of five excludes", []handshakeStatus{removed, accepted, accepted, accepted}, keepsRunning, notIsolated},
		{
			"one of five excludes, two are away",
			[]handshakeStatus{removed, silent, silent, accepted},
			keepsRunning,
			isIsolated,
		},
		{"two of five exclude", []handshakeStatus{removed, removed, accepted, accepted}, keepsRunning, notIsolated},
		{
			"three of five exclude",
			[]handshakeStatus{removed, removed, removed, accepted},
			replica.ExitRemoved,
			notIsolated,
		},
		{"two of four exclude", []handshakeStatus{removed, removed, accepted}, keepsRunning, isIsolated},
	} {
		voters := []string{"n1"}
		answers := map[string]handshakeResult{}
		for i, a := range test.answers {
			id := "n" + string(rune('2'+i))
			voters = append(voters, id)
			if a != silent {
				answers[id] = handshakeResult{Status: a}
			}
		}

		exitCode, isolated := countExclusionVotes("n1", voters, answers)
		if exitCode != test.exitCode || isolated != test.isolated {
			t.Errorf("%s: countExclusionVotes() = %d, %v, want %d, %v",
				test.name, exitCode, isolated, test.exitCode, test.isolated)
		}

		answers["n9"] = handshakeResult{Status: removed} // non-voters are ignored
		exitCode, isolated = countExclusionVotes("n1", voters, answers)
		if exitCode != test.exitCode || isolated != test.isolated {
			t.Errorf("%s, and a node without a vote excludes: countExclusionVotes() = %d, %v, want %d, %v",
				test.name, exitCode, isolated, test.exitCode, test.isolated)
		}
	}
}
