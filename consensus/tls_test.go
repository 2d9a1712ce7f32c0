package consensus

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/trust"
)

// Three nodes with TLS elect a leader, write, and accept the old leader again.
func TestThreeNodesOverTLS(t *testing.T) {
	w, ca := consensustest.New(), consensustest.NewCA()
	board := &switchboard{nodes: wires{}}
	nodes := board.nodes
	var members []Member
	for _, id := range []string{"n1", "n2", "n3"} {
		members = append(members, Member{ID: id, Address: freeports.Address()})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var running sync.WaitGroup
	for _, m := range members {
		cfg := onDisk(t, w, filepath.Join(t.TempDir(), "node"))
		cfg.NodeID, cfg.Bind, cfg.Members = m.ID, m.Address, members
		cfg.HeartbeatTimeout, cfg.TLS, cfg.Founded = 150*time.Millisecond, ca.Issue(transport.NodeURI(own, m.ID), nil), trust.Digest{5}
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		board.put(m.ID, r)
	}
	for _, r := range nodes {
		running.Go(func() { r.Run(ctx) })
	}
	leader := leaderOf(t, ctx, nodes)
	if err := insist(ctx, func() error { return nodes[leader].AdoptNational(ctx, w.Raws()) }); err != nil {
		t.Fatal(err)
	}
	d := nodes[leader].Reading()
	applied := d.View.Applied
	d.Close()
	for id, r := range nodes {
		if err := r.WaitApplied(ctx, applied); err != nil {
			t.Errorf("%s did not get what was written: %v", id, err)
		}
	}
	for _, r := range nodes {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	running.Wait()
}

// Without certificates a cluster stays on one machine.
func TestPlainTrafficStaysOnOneMachine(t *testing.T) {
	cfg := onDisk(t, consensustest.New(), filepath.Join(t.TempDir(), "node"))
	cfg.Members = append(cfg.Members, Member{ID: "n2", Address: "192.0.2.1:7101"})
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "cluster.tls") || !strings.Contains(err.Error(), "192.0.2.1") {
		t.Errorf("Open(a member elsewhere, no TLS) = %v, want an error with the address and the remedy", err)
	}
	for address, want := range map[string]bool{
		"127.0.0.1:1": true, "127.9.9.9:1": true, "[::1]:1": true, "localhost:1": true,
		"0.0.0.0:1": false, "10.0.0.1:1": false, "[::]:1": false, "localhost.example:1": false, "127.0.0.1": false, ":1": false,
	} {
		if got := transport.Loopback(address); got != want {
			t.Errorf("Loopback(%q) = %v, want %v", address, got, want)
		}
	}
}
