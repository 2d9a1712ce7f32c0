package members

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
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Raft's configuration has each node's address. If all nodes move, no leader can be elected to
// change it. A node therefore also follows its configuration file: an address that changed there
// since the last start applies until the cluster commits another one. Peers are authenticated as
// usual, so a wrong address costs only a connection. Until the commit, a member that is found at
// its old address is dialed there, because it has not moved yet or the file is out of date.

const (
	addressesFile = "addresses.json"
	maxAddresses  = 64 << 10
)

// addressBook tracks the moves that the cluster has not committed.
type addressBook struct {
	mu     sync.Mutex
	stored storedAddresses               // its maps are replaced, never modified
	dirty  bool                          // a finished move is still on the disk
	met    map[string]raft.ServerAddress // by id: where a moving member was last seen
}

type storedAddresses struct {
	Configured map[string]string `json:"configured"` // by id, at the last start
	Moved      map[string]move   `json:"moved"`      // by id
}

// A move applies while Raft's configuration has the node at From.
type move struct {
	From raft.ServerAddress `json:"from"`
	To   raft.ServerAddress `json:"to"`
}

// load reads the stored addresses before Raft starts. If the file is damaged, uncommitted moves are
// forgotten.
func (a *addressBook) load(dir *datadir.Dir, log *slog.Logger) {
	raw, err := dir.ReadFile(addressesFile, maxAddresses)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	var stored storedAddresses
	if err == nil {
		err = strictjson.Unmarshal(raw, &stored)
	}

	if err != nil {
		log.Warn("the member addresses of the last start cannot be read; using those that the cluster committed",
			"error", err)
		return
	}

	a.stored = stored
}

// follow compares the configuration with that of the last start and returns the new moves by id.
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
		now := next.Configured[id]
		was := a.stored.Configured[id]
		if m, ok := a.stored.Moved[id]; ok && m.From == s.Address {
			next.Moved[id] = m
		}

		// Nothing has changed on the first start. Later, a member that the last configuration
		// lacked counts as changed.
		if now != "" && now != was && a.stored.Configured != nil {
			delete(next.Moved, id)
			if now != string(s.Address) {
				next.Moved[id] = move{s.Address, raft.ServerAddress(now)}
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
		err = dir.WriteFile(addressesFile, raw)
	}

	if err != nil {
		return fmt.Errorf("storing the addresses of the members: %w", err)
	}

	return nil
}

// of returns the address to dial for a server of Raft's configuration. A move is finished once the
// cluster commits any other address than its From, even if a later move returns there.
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

// mayBeAt reports whether at is the server's address, or the origin or destination of its move.
func (a *addressBook) mayBeAt(s raft.Server, at raft.ServerAddress) bool {
	if a.of(s) == at {
		return true
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	m, ok := a.stored.Moved[string(s.ID)]
	return ok && (at == m.From || at == m.To)
}

// meet records the address of an authenticated member.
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

// flush removes finished moves from the disk.
func (a *addressBook) flush(dir *datadir.Dir) error {
	a.mu.Lock()
	dirty := a.dirty
	stored := a.stored
	a.dirty = false
	a.mu.Unlock()
	if !dirty {
		return nil
	}

	return stored.write(dir)
}

// FollowConfiguration applies the addresses that changed in the configuration since the last start.
// Raft must be running.
func (n *Peers) FollowConfiguration() error {
	moved, err := n.addresses.follow(n.cfg.Data, n.cfg.Servers(), n.agreed())
	for id, m := range moved {
		n.cfg.Logger.Warn(
			"the configuration gives a member a new address, which applies until the cluster agrees on one",
			"member", id,
			"was", string(m.From),
			"now", string(m.To),
		)
	}

	return err
}

// commitMoves commits the new addresses of members that were seen there. It runs on the leader.
func (n *Peers) commitMoves(ctx context.Context) {
	for _, s := range n.agreed() {
		at := n.addresses.of(s)
		if at == s.Address || (string(s.ID) != n.cfg.NodeID && !n.addresses.wasMetAt(string(s.ID), at)) {
			continue
		}

		s.Address = at
		if err := n.core.SetServer(ctx, s); err != nil {
			n.cfg.Logger.Warn("the cluster has not agreed on a member's new address yet",
				"member", string(s.ID), "address", string(at), "error", err)
			return
		}

		n.cfg.Logger.Info("the cluster agreed on a member's new address", "member", string(s.ID), "address", string(at))
	}
}
