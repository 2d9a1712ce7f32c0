//go:build integration

package members

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// Only a majority of the voters stops a node. An excluded node participates only if a majority,
// including itself, accepts it.
func TestCountVotes(t *testing.T) {
	const (
		yes       = statusAccepted
		no        = statusRemoved
		twin      = statusDuplicate
		elsewhere = statusWrongAddress
		later     = statusRetryLater
		silent    = 99
	)
	for _, test := range []struct {
		name    string
		answers []handshakeStatus // of n2, n3, …; this node is n1
		stop    int
		apart   bool
	}{
		{"alone", nil, 0, false},
		{"nobody is there", []handshakeStatus{silent, silent}, 0, false},
		{"one of two excludes", []handshakeStatus{no}, 0, true},
		{"one of three excludes, one welcomes", []handshakeStatus{no, yes}, 0, false},
		{"one of three excludes, one is away", []handshakeStatus{no, silent}, 0, true},
		{"one of three excludes, one does not know", []handshakeStatus{no, later}, 0, true},
		{"two of three exclude", []handshakeStatus{no, no}, replica.ExitRemoved, false},
		{"two of three see a twin, for two reasons", []handshakeStatus{twin, elsewhere}, replica.ExitDuplicate, false},
		{"two of three exclude, for different reasons", []handshakeStatus{no, twin}, 0, true},
		{"one of five excludes", []handshakeStatus{no, yes, yes, yes}, 0, false},
		{"one of five excludes, two are away", []handshakeStatus{no, silent, silent, yes}, 0, true},
		{"two of five exclude", []handshakeStatus{no, no, yes, yes}, 0, false},
		{"three of five exclude", []handshakeStatus{no, no, no, yes}, replica.ExitRemoved, false},
		{"two of four exclude", []handshakeStatus{no, no, yes}, 0, true},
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

		if stop, apart := countExclusionVotes("n1", voters, answers); stop != test.stop || apart != test.apart {
			t.Errorf("%s: countExclusionVotes() = %d, %v, want %d, %v", test.name, stop, apart, test.stop, test.apart)
		}

		answers["n9"] = handshakeResult{Status: no} // non-voters are ignored
		if stop, apart := countExclusionVotes("n1", voters, answers); stop != test.stop || apart != test.apart {
			t.Errorf("%s, and a node without a vote excludes: countExclusionVotes() = %d, %v, want %d, %v",
				test.name, stop, apart, test.stop, test.apart)
		}
	}
}
