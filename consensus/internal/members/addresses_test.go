//go:build integration

package members

import (
	"log/slog"
	"maps"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// Each case is a series of starts of one node. A start gives a member's address in the
// configuration file, its address in Raft, and the address that must be dialed. The configured
// address overrides Raft's only if it has changed.
func TestAddressesOfTheConfiguration(t *testing.T) {
	const (
		a = "10.0.0.1:7101"
		b = "10.0.0.2:7101"
		c = "10.0.0.3:7101"
	)
	type start struct{ configured, committed, want string }
	for name, starts := range map[string][]start{
		"nothing changes":                            {{a, a, a}, {a, a, a}},
		"the configuration names a new address":      {{a, a, a}, {b, a, b}, {b, a, b}},
		"the cluster then agrees on it":              {{a, a, a}, {b, a, b}, {b, b, b}, {b, c, c}},
		"the cluster agreed on a move":               {{a, a, a}, {a, b, b}},
		"a configuration that follows late":          {{a, a, a}, {a, b, b}, {b, b, b}},
		"an operator changes his mind":               {{a, a, a}, {b, a, b}, {a, a, a}},
		"another move before the cluster has agreed": {{a, a, a}, {b, a, b}, {c, a, c}},
		"there and back":                             {{a, a, a}, {b, a, b}, {b, b, b}, {b, a, a}},
		"a member that joined since, and then moved": {{"", a, a}, {b, a, b}},
		"a first start":                              {{b, a, a}},
	} {
		dir := consensustest.Must(datadir.Claim(vfs.NewMem(), "data", datadir.Identity{}))
		for i, s := range starts {
			var book addressBook
			book.load(dir, slog.New(slog.DiscardHandler))
			server := raft.Server{ID: "n1", Address: raft.ServerAddress(s.committed)}
			moved, err := book.detectAddressChanges(
				dir,
				[]raft.Server{{ID: "n1", Address: raft.ServerAddress(s.configured)}},
				[]raft.Server{server},
			)
			if err != nil {
				t.Fatal(err)
			}

			if got := book.resolve(server); string(got) != s.want {
				t.Errorf("%s: at start %d n1 is looked for at %s, want %s (moved: %v)",
					name, i+1, got, s.want, maps.Collect(maps.All(moved)))
			}
		}
	}
}

// Until a move is committed, a member is dialed where it was last seen. Only a member seen at its
// new address is moved.
func TestWhereAMemberIsMet(t *testing.T) {
	const (
		from  = "10.0.0.1:7101"
		to    = "10.0.0.2:7101"
		other = "10.0.0.3:7101"
	)
	book := addressBook{contents: storedAddresses{Moved: map[string]addressChange{"n1": {From: from, To: to}}}}
	server := raft.Server{ID: "n1", Address: from}
	for i, step := range []struct{ seenAt, want raft.ServerAddress }{
		{seenAt: "", want: to},
		{seenAt: from, want: from},
		{seenAt: other, want: from},
		{seenAt: to, want: to},
	} {
		book.recordSeenAddress("n1", step.seenAt)
		if got := book.resolve(server); got != step.want {
			t.Errorf("step %d: met at %q, n1 is looked for at %s, want %s", i, step.seenAt, got, step.want)
		}

		if got, want := book.wasSeenAt("n1", to), step.seenAt == to; got != want {
			t.Errorf("step %d: wasSeenAt(n1, %s) = %v, want %v", i, to, got, want)
		}
	}

	for at, want := range map[raft.ServerAddress]bool{from: true, to: true, other: false} {
		if got := book.mayBeAt(server, at); got != want {
			t.Errorf("mayBeAt(n1, %s) = %v, want %v", at, got, want)
		}
	}
}

// Moves also apply on a node that does not run Raft.
func TestStoppedNodeKnowsWhoMoved(t *testing.T) {
	const from, to = "10.0.0.1:7101", "10.0.0.2:7101"
	dir := consensustest.Must(datadir.Claim(vfs.NewMem(), "data", datadir.Identity{}))
	serversAt := func(at raft.ServerAddress) []raft.Server { return []raft.Server{{ID: "n2", Address: at}} }
	openNetwork := func(configured raft.ServerAddress) *Network {
		cfg := replica.Config{
			NodeID:  "n1",
			Members: []replica.Member{{ID: "n2", Address: string(configured)}},
			Logger:  slog.New(slog.DiscardHandler),
		}
		return OpenNetwork(replica.New(cfg), NetworkConfig{Config: cfg, OfflineServers: serversAt(from), DataDir: dir})
	}

	for _, configured := range []raft.ServerAddress{from, to} {
		if err := openNetwork(configured).ApplyConfiguredAddresses(); err != nil {
			t.Fatal(err)
		}
	}

	if got := openNetwork(to).Servers(); len(got) != 1 || got[0].Address != to {
		t.Errorf("Servers() = %v, want n2 at %s", got, to)
	}
}
