package route

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// RegistryReader provides read access to the registry.
type RegistryReader interface {
	ReadTx() *consensus.ReadTx // a consistent pair of view and status events; the caller closes it
	Changed() <-chan struct{}  // closed at the next change of state
	Leader() (id, address string, isSelf bool)
	// HasCaughtUp reports whether this node has caught up with the cluster since it started.
	HasCaughtUp() bool
	// NationalChain returns the signed envelopes of the national lists in ascending order.
	NationalChain(fromSequence uint64, maxBytes int) ([][]byte, error)
	ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error)
}

// ConsistencyWaiter waits until read transactions are as recent as a request requires.
type ConsistencyWaiter interface {
	// Linearize returns once read transactions include every write that any node acknowledged
	// before the call.
	Linearize(ctx context.Context) error
	// WaitApplied returns once read transactions include the entry at index.
	WaitApplied(ctx context.Context, index uint64) error
}

// A Registry gives handlers the state of the registry at the consistency that a request requires.
type Registry struct {
	RegistryReader
	waiter ConsistencyWaiter
}

// Linearizable is the value of the consistency parameter that requires every acknowledged write.
// The other value is "local".
const Linearizable = "linearizable"

// CatchUpTimeout limits how long a request waits for the consistency that it requires.
const CatchUpTimeout = 5 * time.Second

// CheckConsistencyLevel validates the consistency parameter: local, linearizable or empty.
func CheckConsistencyLevel(level string) error {
	if level != "" && level != "local" && level != Linearizable {
		return trust.Refuse(trust.Malformed, "consistency: must be local or linearizable")
	}

	return nil
}

// ParseIndex parses the index parameter. An empty one means 0.
func ParseIndex(text string) (uint64, error) {
	index, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 53)
	if err != nil {
		return 0, trust.Refuse(trust.Malformed, "index: must be the index from a receipt")
	}

	return index, nil
}

// AwaitConsistency returns once read transactions meet the consistency level and include the entry
// at index. Until the node has caught up after its start, every request consults the leader,
// because the local state may be missing a revocation. Errors (no leader, too far behind) become
// 503. AwaitConsistency may take seconds, so callers must not hold a file slot or a CPU slot while
// they wait.
func (r Registry) AwaitConsistency(ctx context.Context, level string, index uint64) error {
	askLeader := level == Linearizable || !r.HasCaughtUp()
	if !askLeader && index == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, CatchUpTimeout)
	defer cancel()

	if askLeader {
		if err := r.waiter.Linearize(ctx); err != nil {
			return err
		}
	}

	return r.waiter.WaitApplied(ctx, index)
}

// ReadTxAt calls AwaitConsistency and returns a ReadTx, which the caller must close.
func (r Registry) ReadTxAt(ctx context.Context, level string, index uint64) (*consensus.ReadTx, error) {
	if err := r.AwaitConsistency(ctx, level, index); err != nil {
		return nil, err
	}

	return r.ReadTx(), nil
}

// A LocalLog is the status log of this node's province, together with the ReadTx that it belongs
// to.
type LocalLog struct {
	registry.Log
	View *registry.View

	ReadTx *consensus.ReadTx
}

// Close closes the ReadTx.
func (l *LocalLog) Close() { _ = l.ReadTx.Close() }

// OpenLocalLog calls AwaitConsistency and opens the local province's status log for one request.
// The caller must close it.
func (r Registry) OpenLocalLog(ctx context.Context, level string, index uint64, now trust.Time) (*LocalLog, error) {
	tx, err := r.ReadTxAt(ctx, level, index)
	if err != nil {
		return nil, err
	}

	log, err := tx.Log(ctx, tx.View.LocalProvince, now)
	if err != nil {
		_ = tx.Close()
		return nil, err
	}

	return &LocalLog{Log: log, View: tx.View, ReadTx: tx}, nil
}

// View returns the current View. A View is immutable and outlives its ReadTx.
func (r Registry) View() *registry.View {
	tx := r.ReadTx()
	defer tx.Close()
	return tx.View
}

// LogState describes the status log of a province in a response.
func LogState(p *registry.Province) api.LogState {
	return api.LogState{
		Size:          p.Log.Size,
		Root:          p.Log.Root,
		NextPosition:  p.Log.NextPosition,
		IgnoredLeaves: len(p.IgnoredLeaves),
	}
}
