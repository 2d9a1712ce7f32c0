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
		elsewhere = statusElsewhere
		later     = statusLater
		silent    = 99
	)
	for _, test := range []struct {
		name    string
		answers []status // of n2, n3, …; this node is n1
		stop    int
		apart   bool
	}{
		{"alone", nil, 0, false},
		{"nobody is there", []status{silent, silent}, 0, false},
		{"one of two excludes", []status{no}, 0, true},
		{"one of three excludes, one welcomes", []status{no, yes}, 0, false},
		{"one of three excludes, one is away", []status{no, silent}, 0, true},
		{"one of three excludes, one does not know", []status{no, later}, 0, true},
		{"two of three exclude", []status{no, no}, replica.ExitRemoved, false},
		{"two of three see a twin, for two reasons", []status{twin, elsewhere}, replica.ExitDuplicate, false},
		{"two of three exclude, for different reasons", []status{no, twin}, 0, true},
		{"one of five excludes", []status{no, yes, yes, yes}, 0, false},
		{"one of five excludes, two are away", []status{no, silent, silent, yes}, 0, true},
		{"two of five exclude", []status{no, no, yes, yes}, 0, false},
		{"three of five exclude", []status{no, no, no, yes}, replica.ExitRemoved, false},
		{"two of four exclude", []status{no, no, yes}, 0, true},
	} {
		voters := []string{"n1"}
		answers := map[string]result{}
		for i, a := range test.answers {
			id := "n" + string(rune('2'+i))
			voters = append(voters, id)
			if a != silent {
				answers[id] = result{Status: a}
			}
		}

		if stop, apart := countVotes("n1", voters, answers); stop != test.stop || apart != test.apart {
			t.Errorf("%s: countVotes() = %d, %v, want %d, %v", test.name, stop, apart, test.stop, test.apart)
		}

		answers["n9"] = result{Status: no} // non-voters are ignored
		if stop, apart := countVotes("n1", voters, answers); stop != test.stop || apart != test.apart {
			t.Errorf("%s, and a node without a vote excludes: countVotes() = %d, %v, want %d, %v",
				test.name, stop, apart, test.stop, test.apart)
		}
	}
}
