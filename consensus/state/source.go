package state

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Source provides the read transactions of one node. Its other read methods use the newest read
// transaction. It is safe for concurrent use.
type Source struct {
	own  trust.Province
	show func(applied *registry.View) (own, published *registry.View)

	mu      sync.Mutex
	newest  *snapshot     // nil before the first Publish and after Close
	changed chan struct{} // closed and replaced with each change
	why     error         // the argument of Publisher.End

	caughtUp atomic.Bool // written under mu

	ended chan struct{} // closed by Publisher.End
}

// NewSource returns an empty source and its Publisher. show derives two views from the applied
// state: one for this node's verdicts and one for other provinces. It must be fast and must not
// call the source.
func NewSource(
	own trust.Province,
	show func(applied *registry.View) (own, published *registry.View),
) (*Source, *Publisher) {
	s := &Source{own: own, show: show, changed: make(chan struct{}), ended: make(chan struct{})}
	return s, &Publisher{s}
}

// ReadTx returns the newest snapshot, without disk access. After Publisher.Close its View is empty
// and its methods return ErrClosed.
func (s *Source) ReadTx() *ReadTx {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.newest == nil {
		return &ReadTx{View: registry.NewView(registry.View{LocalProvince: s.own})}
	}

	s.newest.users.Add(1)
	return &ReadTx{View: s.newest.view, published: s.newest.published, snapshot: s.newest}
}

// View returns the View of the newest read transaction.
func (s *Source) View() *registry.View {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.View
}

// CaughtUp reports whether this node has reached the cluster's commit index at some time since it
// started. Until then it may show an older state than before its restart, because Raft replays the
// last entries only once a leader confirms them.
func (s *Source) CaughtUp() bool { return s.caughtUp.Load() }

// derive sets the views of the newest snapshot. The caller holds mu.
func (s *Source) derive() {
	v := s.newest.applied
	if !s.CaughtUp() {
		v = new(*v)
		v.IsCatchingUp = true
	}

	s.newest.view, s.newest.published = s.show(v)
}

// Changed returns a channel that is closed at the next change of state or leadership. Call it
// before ReadTx, so that no change is missed.
func (s *Source) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// WaitApplied waits until this node has applied the entry at index, for read-your-writes. It
// returns ErrBusy if ctx ends first.
func (s *Source) WaitApplied(ctx context.Context, index uint64) error {
	err := s.Wait(ctx, func(v *registry.View) bool { return v.AppliedIndex >= index })
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: this node has not applied entry %d yet", ErrBusy, index)
	}

	return err
}

// Wait waits until done returns true for the newest view. It fails with the error of ctx or of
// Publisher.End.
func (s *Source) Wait(ctx context.Context, done func(*registry.View) bool) error {
	for {
		changed := s.Changed()
		tx := s.ReadTx()
		tx.Close()
		if done(tx.View) {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ended:
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.why
		}
	}
}

// NationalChain returns the envelopes of the national lists from a sequence on, up to maxBytes. The
// first one may exceed the limit.
func (s *Source) NationalChain(from uint64, maxBytes int) ([][]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return readNationalChain(tx.Store(), from, maxBytes)
}

// Rival returns the envelope of the rival of a fork of the national list, or nil if it is not stored.
func (s *Source) Rival(digest trust.Digest) ([]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.Store().Load(store.RivalKey(digest))
}

// ListRaw returns the envelope of a current or earlier trust list, or nil if it is not stored.
func (s *Source) ListRaw(p trust.Province, digest trust.Digest) ([]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return ListRaw(tx.Store(), p, digest)
}

// Leaves returns the accepted leaves at [from, to), up to maxBytes. The first one may exceed the limit.
func (s *Source) Leaves(p trust.Province, from, to uint64, maxBytes int) ([][]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()

	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	province := tx.View.Provinces[p]
	if province == nil {
		return nil, nil
	}

	return Leaves(v, p, from, min(to, province.Log.Size), maxBytes)
}

// Subtree returns the subtree of p's log that starts at index·2^level, with its path in the tree of
// the first size leaves. It lowers the level to fit maxBytes. The result is nil for a size beyond
// the accepted log.
func (s *Source) Subtree(
	p trust.Province,
	size uint64,
	level uint,
	index uint64,
	maxBytes int,
) (*statuslog.Subtree, error) {
	tx := s.ReadTx()
	defer tx.Close()

	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	province := tx.View.Provinces[p]
	if province == nil || province.Log.Size < size {
		return nil, nil
	}

	return readSubtree(v, p, size, level, index, maxBytes)
}

// SubtreeRoot returns the root of the 2^level accepted leaves of p's log that start at
// index·2^level. It is zero if the log lacks one of them.
func (s *Source) SubtreeRoot(p trust.Province, level uint, index uint64) (trust.Digest, error) {
	tx := s.ReadTx()
	defer tx.Close()

	return tx.SubtreeRoot(p, level, index)
}

// SubtreeRoot is Source.SubtreeRoot in this snapshot.
func (tx *ReadTx) SubtreeRoot(p trust.Province, level uint, index uint64) (trust.Digest, error) {
	province := tx.View.Provinces[p]
	if province == nil || index >= province.Log.Size>>level {
		return trust.Digest{}, nil
	}

	return logStore{p}.nodes(tx.Store())(level, index)
}

// TruncatedEvents is ReadTx.TruncatedEvents.
func (s *Source) TruncatedEvents(p trust.Province, logSize uint64) ([]statuslog.Entry, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.TruncatedEvents(p, logSize)
}
