package state

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A ViewSource provides the read transactions of one node. Its other read methods use the newest
// read transaction. It is safe for concurrent use.
type ViewSource struct {
	// ListTurns is shared by everything that parses the trust lists of this registry.
	ListTurns ListTurns

	localProvince trust.Province
	deriveViews   func(applied *registry.View) (local, published *registry.View)

	mu        sync.Mutex
	snapshot  *snapshot     // nil before the first Publish and after Close
	changedCh chan struct{} // closed and replaced with each change
	stopErr   error         // the argument of Publisher.Stop

	caughtUp atomic.Bool // written under mu

	stoppedCh chan struct{} // closed by Publisher.Stop
}

// NewSource returns an empty source and its Publisher. deriveViews derives two views from the
// applied state: one for this node's verdicts and one for other provinces. It must be fast and must
// not call the source.
func NewSource(
	localProvince trust.Province,
	deriveViews func(applied *registry.View) (local, published *registry.View),
) (*ViewSource, *Publisher) {
	s := &ViewSource{
		localProvince: localProvince,
		deriveViews:   deriveViews,
		changedCh:     make(chan struct{}),
		stoppedCh:     make(chan struct{}),
	}
	return s, &Publisher{s}
}

// ReadTx returns the newest snapshot, without disk access. After Publisher.Close its View is empty
// and its methods return ErrClosed.
func (s *ViewSource) ReadTx() *ReadTx {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.snapshot == nil {
		return &ReadTx{View: registry.NewView(registry.View{LocalProvince: s.localProvince})}
	}

	s.snapshot.refCount.Add(1)
	return &ReadTx{View: s.snapshot.localView, publishedView: s.snapshot.publishedView, snapshot: s.snapshot}
}

// View returns the View of the newest read transaction.
func (s *ViewSource) View() *registry.View {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.View
}

// HasCaughtUp reports whether this node has reached the cluster's commit index at some time since
// it started. Until then it may show an older state than before its restart, because Raft replays
// the last entries only once a leader confirms them.
func (s *ViewSource) HasCaughtUp() bool { return s.caughtUp.Load() }

// refreshViewsLocked sets the views of the newest snapshot. The caller holds mu.
func (s *ViewSource) refreshViewsLocked() {
	v := s.snapshot.appliedView
	if !s.HasCaughtUp() {
		v = new(*v)
		v.IsCatchingUp = true
	}

	s.snapshot.localView, s.snapshot.publishedView = s.deriveViews(v)
}

// Changed returns a channel that is closed at the next change of state or leadership. Call it
// before ReadTx, so that no change is missed.
func (s *ViewSource) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changedCh
}

// WaitApplied waits until this node has applied the entry at index, for read-your-writes. It
// returns ErrBusy if ctx is done first.
func (s *ViewSource) WaitApplied(ctx context.Context, index uint64) error {
	err := s.WaitUntil(ctx, func(v *registry.View) bool { return v.AppliedIndex >= index })
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: this node has not applied entry %d yet", ErrBusy, index)
	}

	return err
}

// WaitUntil waits until condition returns true for the newest view. It fails with the error of ctx
// or of Publisher.Stop.
func (s *ViewSource) WaitUntil(ctx context.Context, condition func(*registry.View) bool) error {
	for {
		changedCh := s.Changed()
		tx := s.ReadTx()
		_ = tx.Close()
		if condition(tx.View) {
			return nil
		}

		select {
		case <-changedCh:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.stoppedCh:
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.stopErr
		}
	}
}

// NationalChain returns the envelopes of the national lists starting at fromSequence, up to
// maxBytes. The first one may exceed the limit.
func (s *ViewSource) NationalChain(fromSequence uint64, maxBytes int) ([][]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return readNationalChain(tx.StoreReader(), fromSequence, maxBytes)
}

// ConflictingListEnvelope returns the envelope of the conflicting list in a fork of the national
// list, or nil if it is not stored.
func (s *ViewSource) ConflictingListEnvelope(digest trust.Digest) ([]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.StoreReader().Load(store.ConflictingListKey(digest))
}

// ListEnvelope returns the envelope of a trust list as JSON, or nil if it is not stored. A large list
// waits for its turn, so that its memory does not add to that of a list which is being accepted or
// audited. The caller must not hold a turn.
func (s *ViewSource) ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error) {
	compressed, err := s.CompressedList(province, digest)
	if err != nil {
		return nil, err
	}

	release, err := s.ListTurns.Await(context.Background(), list.SizeOf(compressed))
	if err != nil {
		return nil, err
	}
	defer release()

	raw, err := list.Expand(compressed)
	if err != nil { // not wrapped, because a refusal would blame the caller for the stored data
		return nil, fmt.Errorf("reading trust list %s of %s: %v", digest.Short(), province, err)
	}

	return raw, nil
}

// CompressedList is like ListEnvelope, but returns a form that list.Decompress reads.
func (s *ViewSource) CompressedList(province trust.Province, digest trust.Digest) ([]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return CompressedList(tx.StoreReader(), province, digest)
}

// Leaves returns the accepted leaves at [from, to), up to maxBytes. The first one may exceed the limit.
func (s *ViewSource) Leaves(code trust.Province, from, to uint64, maxBytes int) ([][]byte, error) {
	tx := s.ReadTx()
	defer tx.Close()

	v, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	province := tx.View.Provinces[code]
	if province == nil {
		return nil, nil
	}

	return Leaves(v, code, from, min(to, province.Log.Size), maxBytes)
}

// Subtree returns the subtree of a province's log that starts at index·2^level, with its path in
// the tree of the first size leaves. It lowers the level to fit maxBytes. The result is nil for a
// size beyond the accepted log.
func (s *ViewSource) Subtree(
	code trust.Province,
	size uint64,
	level uint,
	index uint64,
	maxBytes int,
) (*statuslog.Subtree, error) {
	tx := s.ReadTx()
	defer tx.Close()

	v, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	province := tx.View.Provinces[code]
	if province == nil || province.Log.Size < size {
		return nil, nil
	}

	return readSubtree(v, code, size, level, index, maxBytes)
}

// SubtreeRoot returns the root of the 2^level accepted leaves of a province's log that start at
// index·2^level. The root is zero if any of these leaves is missing.
func (s *ViewSource) SubtreeRoot(province trust.Province, level uint, index uint64) (trust.Digest, error) {
	tx := s.ReadTx()
	defer tx.Close()

	return tx.SubtreeRoot(province, level, index)
}

// SubtreeRoot is ViewSource.SubtreeRoot in this snapshot.
func (tx *ReadTx) SubtreeRoot(code trust.Province, level uint, index uint64) (trust.Digest, error) {
	province := tx.View.Provinces[code]
	if province == nil || index >= province.Log.Size>>level {
		return trust.Digest{}, nil
	}

	return logStore{code}.treeNodeReader(tx.StoreReader())(level, index)
}

// TruncatedEvents is ReadTx.TruncatedEvents.
func (s *ViewSource) TruncatedEvents(province trust.Province, logSize uint64) ([]statuslog.Entry, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.TruncatedEvents(province, logSize)
}
