package peers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// The cluster agrees on each node's address in Raft's configuration. Where all of its nodes got new ones, no leader can be
// elected that could change them there. So a node also heeds its operator: what its own configuration says of a member's address
// counts from the start on at which it says something new, until the cluster agrees on another address. Who is reached has to
// prove that it is the member, as always: a wrong address costs a connection and no more. Until the cluster agrees, a member that
// proves to be at the address from before is looked for there: it has not moved yet, or the configuration is out of date.

const (
	addressesFile = "addresses.json"
	maxAddresses  = 64 << 10
)

// addressBook is which members have moved, as this node was told.
type addressBook struct {
	mu     sync.Mutex
	stored storedAddresses               // its maps are replaced, never written to once they are here
	dirty  bool                          // a move is over, which the disk does not say yet
	met    map[string]raft.ServerAddress // by id: where a member that moves was last met
}

type storedAddresses struct {
	Configured map[string]string `json:"configured"` // by id: what the configuration said at the last start
	Moved      map[string]move   `json:"moved"`      // by id
}

// A move counts as long as Raft's configuration has the node at From.
type move struct {
	From raft.ServerAddress `json:"from"`
	To   raft.ServerAddress `json:"to"`
}

// load reads what was kept. It is called before Raft runs. Where that is damaged, moves that the cluster has not agreed on yet are
// forgotten, as on a first start.
func (a *addressBook) load(dir *datadir.Dir, log *slog.Logger) {
	raw, err := dir.Read(addressesFile, maxAddresses)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var kept storedAddresses
	if err == nil {
		err = strictjson.Unmarshal(raw, &kept)
	}
	if err != nil {
		log.Warn("what members' addresses were configured at the last start cannot be read: those that the cluster agreed on count", "error", err)
		return
	}
	a.stored = kept
}

// follow compares the configuration with that of the last start, and returns who has moved since, by id.
func (a *addressBook) follow(dir *datadir.Dir, configured, agreed []raft.Server) (moved map[string]move, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := storedAddresses{Configured: map[string]string{}, Moved: map[string]move{}}
	moved = map[string]move{}
	for _, s := range configured {
		next.Configured[string(s.ID)] = string(s.Address)
	}
	for _, s := range agreed {
		id := string(s.ID)
		says, was := next.Configured[id], a.stored.Configured[id]
		if m, ok := a.stored.Moved[id]; ok && m.From == s.Address {
			next.Moved[id] = m
		}
		// On a first start nothing is new. Later on a member is that the last configuration did not have: it had joined meanwhile.
		if says != "" && says != was && a.stored.Configured != nil {
			delete(next.Moved, id)
			if says != string(s.Address) {
				next.Moved[id] = move{s.Address, raft.ServerAddress(says)}
				moved[id] = next.Moved[id]
			}
		}
	}
	if maps.Equal(next.Configured, a.stored.Configured) && maps.Equal(next.Moved, a.stored.Moved) {
		return moved, nil
	}
	a.stored = next
	return moved, next.write(dir)
}

func (k storedAddresses) write(dir *datadir.Dir) error {
	raw, err := strictjson.Marshal(k)
	if err == nil && len(raw) > maxAddresses {
		err = fmt.Errorf("%d bytes, want at most %d", len(raw), maxAddresses)
	}
	if err == nil {
		err = dir.Write(addressesFile, raw)
	}
	if err != nil {
		return fmt.Errorf("keeping the addresses of the members: %w", err)
	}
	return nil
}

// of returns where a node of Raft's configuration is reached. Once the cluster has agreed on another address than the one that a move
// began with, that move is over, also when a later one leads back.
func (a *addressBook) of(s raft.Server) raft.ServerAddress {
	a.mu.Lock()
	defer a.mu.Unlock()
	m, ok := a.stored.Moved[string(s.ID)]
	if ok && m.From == s.Address {
		if a.met[string(s.ID)] == m.From {
			return m.From
		}
		return m.To
	}
	if ok {
		a.stored.Moved = maps.Clone(a.stored.Moved)
		delete(a.stored.Moved, string(s.ID))
		a.dirty = true
	}
	return s.Address
}

// mayBeAt reports whether a node of Raft's configuration is expected at an address: where it is reached, or where it moves from or to.
func (a *addressBook) mayBeAt(s raft.Server, at raft.ServerAddress) bool {
	if a.of(s) == at {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	m, ok := a.stored.Moved[string(s.ID)]
	return ok && (at == m.From || at == m.To)
}

// meet notes where a member was met that has proved who it is.
func (a *addressBook) meet(id string, at raft.ServerAddress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, ok := a.stored.Moved[id]; ok && (at == m.From || at == m.To) {
		if a.met == nil {
			a.met = map[string]raft.ServerAddress{}
		}
		a.met[id] = at
	}
}

// wasMetAt reports whether a member that moves was last met at an address.
func (a *addressBook) wasMetAt(id string, at raft.ServerAddress) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.met[id] == at
}

// forget makes durable that moves are over.
func (a *addressBook) flush(dir *datadir.Dir) error {
	a.mu.Lock()
	over, kept := a.dirty, a.stored
	a.dirty = false
	a.mu.Unlock()
	if !over {
		return nil
	}
	return kept.write(dir)
}

// FollowConfiguration takes in what the configuration says anew of the members' addresses. It needs Raft to run.
func (n *Node) FollowConfiguration() error {
	moved, err := n.addresses.follow(n.cfg.Data, n.cfg.Servers(), n.agreed())
	for id, m := range moved {
		n.cfg.Logger.Warn("the configuration gives a member a new address, which counts until the cluster agrees on one", "member", id, "was", string(m.From), "now", string(m.To))
	}
	return err
}

// agreeOnMoves has the cluster agree on the new addresses of nodes that moved and were met there. Only a leader can.
func (n *Node) commitMoves(ctx context.Context) {
	for _, s := range n.agreed() {
		at := n.addresses.of(s)
		if at == s.Address || string(s.ID) != n.cfg.NodeID && !n.addresses.wasMetAt(string(s.ID), at) {
			continue
		}
		s.Address = at
		if err := n.raft.SetServer(ctx, s); err != nil {
			n.cfg.Logger.Warn("the cluster has not agreed on a member's new address yet", "member", string(s.ID), "address", string(at), "error", err)
			return
		}
		n.cfg.Logger.Info("the cluster agreed on a member's new address", "member", string(s.ID), "address", string(at))
	}
}
