package federation

import (
	"context"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Viewer provides the cluster's state as this node has applied it. It must be safe for concurrent
// use.
type Viewer interface {
	// View returns the newest applied view; never nil.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View or IsLeader. Call it
	// before View so that no change is missed.
	Changed() <-chan struct{}
	// IsLeader reports whether this node leads its cluster. Two nodes may briefly both report true.
	IsLeader() bool
}

// A Store provides the data that other provinces fetch. Missing data yields an empty result and no
// error. Results are immutable. It must be safe for concurrent use.
type Store interface {
	// NationalChain returns consecutive national lists starting at firstSequence, up to maxBytes
	// but at least one.
	NationalChain(firstSequence uint64, maxBytes int) ([][]byte, error)
	// ConflictingListEnvelope returns the envelope of the national list that one of View.Forks
	// names.
	ConflictingListEnvelope(digest trust.Digest) ([]byte, error)
	// CompressedList returns the province's trust list with that digest, in a form that
	// list.Decompress reads.
	CompressedList(province trust.Province, digest trust.Digest) ([]byte, error)
	// Leaves returns a prefix of the leaves [from, to) of the province's log, up to maxBytes but at
	// least one.
	Leaves(province trust.Province, from, to uint64, maxBytes int) ([][]byte, error)
	// Subtree returns the subtree that starts at leaf index·2^level, with its path in the tree of
	// the first size leaves. It lowers the level until the leaves fit into maxBytes.
	Subtree(province trust.Province, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)
}

// A Writer takes fetched data. Each method verifies its input and either accepts it durably for the
// whole cluster or changes nothing. A *trust.Refusal names the failed check; any other error means
// that the outcome is undecided. A follower forwards to the leader. It must be safe for concurrent
// use.
type Writer interface {
	// AcceptNationalLists accepts consecutive national lists and skips those that are already
	// stored. A list that contradicts a stored list is kept as the proof of a fork, and refused as
	// Equivocation.
	AcceptNationalLists(ctx context.Context, chain [][]byte) error
	// AcceptUpdate accepts a head with the pinned data that the view is missing. The update's
	// leaves continue the staged ones. A head of the local province is accepted only during
	// recovery; such a head without data starts a recovery.
	AcceptUpdate(ctx context.Context, update registry.Update) error
	// StageLeaves stores part of the leaves of a large update. The update has the head, the list,
	// and leaves that were verified against the pinned root. A call extends the staged leaves and
	// skips duplicates; a call without leaves drops them all. Staged leaves have no effect until a
	// head that pins them is accepted. The View reports their extent. Leaves of the local
	// province's MissingLog come without a head, and join the log when they reach its root.
	StageLeaves(ctx context.Context, update registry.Update) error
	// AcceptProof stores a proof that another province equivocated in its current epoch. Additional
	// proofs for the epoch are ignored. A head of the province must already be stored.
	AcceptProof(ctx context.Context, proof evidence.Proof) error
}

// A Registry is the cluster's registry as the federation needs it. The federation never closes it.
type Registry interface {
	Viewer
	Store
	Writer
	// Linearize waits until View includes every write that the cluster acknowledged before the call.
	Linearize(ctx context.Context) error
	// NotifyPeerProgress is called whenever another province may have confirmed a local head. It
	// may call Node.ConfirmedLogSize.
	NotifyPeerProgress()
}

// A UsageRecordStore stores this node's usage records. It must be safe for concurrent use.
type UsageRecordStore interface {
	// Receive stores records from another province durably and idempotently, and returns how many
	// it stored. The rest are rejected permanently. After an error the sender may retry.
	Receive(ctx context.Context, records []wire.UsageRecord) (storedCount int, err error)
}

// lookupProvince returns a province's entry in the national list in force and its stored state.
// Either may be nil.
func lookupProvince(r Viewer, province trust.Province) (*national.Province, *registry.Province) {
	view := r.View()
	if view.National == nil {
		return nil, nil
	}

	entry, ok := view.National.Province(province)
	if !ok {
		return nil, nil
	}

	return entry, view.Provinces[province]
}
