//go:build integration

package repair

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// replaceMembers replaces the members of a backup with those that the operator gives, and takes
// missing addresses from the backup. A case that wants no servers must be refused.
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
		{
			name:    "one is gone",
			given:   []replica.Member{{ID: "n1"}, {ID: "n2"}},
			want:    backedUp.Servers[:2],
			removed: []string{"n3"},
		},
		{
			name:  "one has moved",
			given: []replica.Member{{ID: "n1", Address: "d:1"}, {ID: "n2"}, {ID: "n3"}},
			want:  []raft.Server{{ID: "n1", Address: "d:1"}, backedUp.Servers[1], backedUp.Servers[2]},
		},
		{
			name:    "all are new",
			given:   []replica.Member{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}},
			want:    []raft.Server{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}},
			removed: []string{"n1", "n2", "n3"},
		},
		{name: "nobody knows where", given: []replica.Member{{ID: "n1"}, {ID: "n4"}}, want: nil},
		{name: "two at one address", given: []replica.Member{{ID: "n1"}, {ID: "n4", Address: "a:1"}}, want: nil},
		{name: "one twice", given: []replica.Member{{ID: "n1"}, {ID: "n1", Address: "d:1"}}, want: nil},
		{name: "nobody with a vote", given: []replica.Member{{ID: "n3"}}, want: nil},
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
