//go:build integration

package repair

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// The backup or the operator defines the members of a restored cluster, never the configuration.
func TestRestoredMembers(t *testing.T) {
	backedUp := raft.Configuration{Servers: []raft.Server{
		{ID: "n1", Address: "a:1"}, {ID: "n2", Address: "b:1"}, {ID: "n3", Address: "c:1", Suffrage: raft.Nonvoter},
	}}
	for _, test := range []struct {
		name    string
		given   []replica.Member
		want    []raft.Server
		removed []string
	}{
		{"one is gone", []replica.Member{{ID: "n1"}, {ID: "n2"}}, backedUp.Servers[:2], []string{"n3"}},
		{"one has moved", []replica.Member{{ID: "n1", Address: "d:1"}, {ID: "n2"}, {ID: "n3"}},
			[]raft.Server{{ID: "n1", Address: "d:1"}, backedUp.Servers[1], backedUp.Servers[2]}, nil},
		{"all are new", []replica.Member{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}},
			[]raft.Server{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}}, []string{"n1", "n2", "n3"}},
		{"nobody knows where", []replica.Member{{ID: "n1"}, {ID: "n4"}}, nil, nil},
		{"two at one address", []replica.Member{{ID: "n1"}, {ID: "n4", Address: "a:1"}}, nil, nil},
		{"one twice", []replica.Member{{ID: "n1"}, {ID: "n1", Address: "d:1"}}, nil, nil},
		{"nobody with a vote", []replica.Member{{ID: "n3"}}, nil, nil},
	} {
		next, removed, err := replaceMembers(backedUp, test.given)
		if test.want == nil {
			if !errors.Is(err, ErrRestoreRefused) {
				t.Errorf("%s: replaceMembers() = %v, want ErrRestoreRefused", test.name, err)
			}

			continue
		}

		if err != nil {
			t.Errorf("%s: replaceMembers() = %v, want nil", test.name, err)
		}

		if !slices.Equal(next.Servers, test.want) {
			t.Errorf("%s: servers = %v, want %v", test.name, next.Servers, test.want)
		}

		if !slices.Equal(removed, test.removed) {
			t.Errorf("%s: removed members = %v, want %v", test.name, removed, test.removed)
		}
	}
}
