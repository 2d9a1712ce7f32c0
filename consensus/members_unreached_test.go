//go:build integration

package consensus

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// An isolated node reports each unreachable member with its address and the error.
func TestUnreachableMembersAreNamed(t *testing.T) {
	cfg := newDiskConfig(t, consensustest.NewWorld(), filepath.Join(t.TempDir(), "node"))
	cfg.Members = []Member{
		{ID: "n1", Address: freeports.Address()},
		{ID: "n2", Address: freeports.Address()},
		{ID: "n3", Address: freeports.Address()},
	}
	cfg.NodeID = "n1"
	cfg.BindAddr = cfg.Members[0].Address
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()

	timeout := time.After(time.Minute)
	for named := false; !named; {
		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("after a minute UnreachableMembers() = %+v, want n2 and n3 with address and reason",
				r.network.UnreachableMembers())
		}

		unreachable := r.network.UnreachableMembers()
		named = len(unreachable) == 2
		for i, m := range cfg.Members[1:] {
			named = named &&
				strings.HasPrefix(unreachable[i].Description, m.ID+" at "+m.Address+": ") &&
				strings.Contains(unreachable[i].Description, "refused") &&
				unreachable[i].Remedy == members.RemedyNodesDown
		}
	}

	missing := r.UnhealthyMembers(t.Context())
	if len(missing) != 2 {
		t.Fatalf("UnhealthyMembers() = %+v, want two", missing)
	}

	if missing[0].ID != "n2" || missing[1].ID != "n3" {
		t.Errorf("UnhealthyMembers() = %+v, want n2 and n3", missing)
	}
}

// While founders wait for an absent one, only that one is reported as missing.
func TestRunningNodeIsNotMissing(t *testing.T) {
	members := []Member{
		{ID: "n1", Address: freeports.Address()},
		{ID: "n2", Address: freeports.Address()},
		{ID: "n3", Address: freeports.Address()},
	}
	var nodes []*Registry
	for _, m := range members[:2] {
		cfg := newDiskConfig(t, consensustest.NewWorld(), filepath.Join(t.TempDir(), "node"))
		cfg.NodeID = m.ID
		cfg.BindAddr = m.Address
		cfg.Members = members
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()

		nodes = append(nodes, r)
	}

	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()

	timeout := time.After(time.Minute)
	for {
		missing := nodes[0].UnhealthyMembers(t.Context())
		if len(missing) == 1 && missing[0].ID == "n3" {
			return
		}

		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("after a minute UnhealthyMembers() = %+v, want n3 alone", missing)
		}
	}
}
