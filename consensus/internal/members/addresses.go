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
	addressesFile     = "addresses.json"
	maxAddressesBytes = 64 << 10
)

// addressBook tracks the moves that the cluster has not committed.
type addressBook struct {
	mu                sync.Mutex
	contents          storedAddresses               // its maps are replaced, never modified
	dirty             bool                          // a finished move is still on the disk
	lastSeenAddresses map[string]raft.ServerAddress // of the members that are moving, by id
}

type storedAddresses struct {
	Configured map[string]string        `json:"configured"` // by id, at the last start
	Moved      map[string]addressChange `json:"moved"`      // by id
}

// An addressChange is the move of a member. It applies while Raft's configuration has the node at
// From.
type addressChange struct {
	From raft.ServerAddress `json:"from"`
	To   raft.ServerAddress `json:"to"`
}

// load reads the stored addresses before Raft starts. If the file is corrupt, uncommitted moves are
// forgotten.
func (a *addressBook) load(dir *datadir.Dir, log *slog.Logger) {
	contents, err := readStoredAddresses(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	if err != nil {
		log.Warn("cannot read the member addresses saved at the last start; using those that the cluster committed",
			"error", err)
		return
	}

	a.contents = contents
}

func readStoredAddresses(dir *datadir.Dir) (storedAddresses, error) {
	var contents storedAddresses
	raw, err := dir.ReadFile(addressesFile, maxAddressesBytes)
	if err != nil {
		return contents, err
	}

	err = strictjson.Unmarshal(raw, &contents)
	return contents, err
}

// detectAddressChanges compares the configuration with that of the last start and returns the new
// moves by id.
func (a *addressBook) detectAddressChanges(
	dir *datadir.Dir,
	configServers, raftServers []raft.Server,
) (newMoves map[string]addressChange, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	newContents := storedAddresses{Configured: map[string]string{}, Moved: map[string]addressChange{}}
	newMoves = map[string]addressChange{}
	for _, s := range configServers {
		newContents.Configured[string(s.ID)] = string(s.Address)
	}

	for _, server := range raftServers {
		id := string(server.ID)
		newAddress := newContents.Configured[id]
		oldAddress := a.contents.Configured[id]
		if m, ok := a.contents.Moved[id]; ok && m.From == server.Address {
			newContents.Moved[id] = m
		}

		// On the first start nothing counts as changed. On later starts, a member that was missing
		// from the last configuration counts as changed.
		if newAddress != "" && newAddress != oldAddress && a.contents.Configured != nil {
			delete(newContents.Moved, id)
			if newAddress != string(server.Address) {
				newContents.Moved[id] = addressChange{server.Address, raft.ServerAddress(newAddress)}
				newMoves[id] = newContents.Moved[id]
			}
		}
	}

	if maps.Equal(newContents.Configured, a.contents.Configured) && maps.Equal(newContents.Moved, a.contents.Moved) {
		return newMoves, nil
	}

	a.contents = newContents
	return newMoves, newContents.write(dir)
}

func (a storedAddresses) write(dir *datadir.Dir) error {
	fail := func(err error) error { return fmt.Errorf("storing the addresses of the members: %w", err) }
	raw, err := strictjson.Marshal(a)
	if err != nil {
		return fail(err)
	}

	if len(raw) > maxAddressesBytes {
		return fail(fmt.Errorf("size is %d bytes, must be at most %d", len(raw), maxAddressesBytes))
	}

	if err := dir.WriteFile(addressesFile, raw); err != nil {
		return fail(err)
	}

	return nil
}

// resolve returns the address to dial for a server of Raft's configuration. A move is finished once
// the cluster commits any address other than its From, even if a later move returns there.
func (a *addressBook) resolve(server raft.Server) raft.ServerAddress {
	a.mu.Lock()
	defer a.mu.Unlock()

	m, ok := a.contents.Moved[string(server.ID)]
	if ok && m.From == server.Address {
		if a.lastSeenAddresses[string(server.ID)] == m.From {
			return m.From
		}

		return m.To
	}

	if ok {
		a.contents.Moved = maps.Clone(a.contents.Moved)
		delete(a.contents.Moved, string(server.ID))
		a.dirty = true
	}

	return server.Address
}

// mayBeAt reports whether addr is the server's address, or the origin or destination of its move.
func (a *addressBook) mayBeAt(server raft.Server, addr raft.ServerAddress) bool {
	if a.resolve(server) == addr {
		return true
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	m, ok := a.contents.Moved[string(server.ID)]
	return ok && (addr == m.From || addr == m.To)
}

// recordSeenAddress records the address of an authenticated member.
func (a *addressBook) recordSeenAddress(id string, addr raft.ServerAddress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, ok := a.contents.Moved[id]; ok && (addr == m.From || addr == m.To) {
		if a.lastSeenAddresses == nil {
			a.lastSeenAddresses = map[string]raft.ServerAddress{}
		}

		a.lastSeenAddresses[id] = addr
	}
}

// wasSeenAt reports whether a member that is moving was last seen at addr.
func (a *addressBook) wasSeenAt(id string, addr raft.ServerAddress) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastSeenAddresses[id] == addr
}

// flush removes finished moves from the disk.
func (a *addressBook) flush(dir *datadir.Dir) error {
	a.mu.Lock()
	dirty := a.dirty
	contents := a.contents
	a.dirty = false
	a.mu.Unlock()
	if !dirty {
		return nil
	}

	return contents.write(dir)
}

// ApplyConfiguredAddresses applies the addresses that changed in the configuration since the last
// start. Raft must be running.
func (n *Network) ApplyConfiguredAddresses() error {
	moves, err := n.addressBook.detectAddressChanges(n.cfg.DataDir, n.cfg.Servers(), n.raftServers())
	for id, m := range moves {
		n.cfg.Logger.Warn(
			"the configuration gives a member a new address, which applies until the cluster agrees on one",
			"member", id,
			"was", string(m.From),
			"now", string(m.To),
		)
	}

	return err
}

// commitAddressChanges commits the new address of each member that has been seen at that address.
// It runs on the leader.
func (n *Network) commitAddressChanges(ctx context.Context) {
	for _, server := range n.raftServers() {
		addr := n.addressBook.resolve(server)
		if addr == server.Address ||
			(string(server.ID) != n.cfg.NodeID && !n.addressBook.wasSeenAt(string(server.ID), addr)) {
			continue
		}

		server.Address = addr
		if err := n.replica.SetServer(ctx, server); err != nil {
			n.cfg.Logger.Warn("the cluster has not agreed on a member's new address yet",
				"member", string(server.ID), "address", string(addr), "error", err)
			return
		}

		n.cfg.Logger.Info("the cluster agreed on a member's new address", "member", string(server.ID), "address",
			string(addr))
	}
}
