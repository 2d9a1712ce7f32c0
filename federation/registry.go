package federation

import (
	"context"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Beliefs is what the cluster believes, as this node has applied it. Safe for concurrent use.
type Viewer interface {
	// View returns the newest applied view; never nil.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View or of Leading. Who takes the channel first
	// and reads the view then misses nothing.
	Changed() <-chan struct{}
	// Leading reports whether this node leads its cluster. Two nodes that both think so for a while do no harm.
	Leading() bool
}

// Holdings hands out what the cluster holds, for other provinces to fetch. What is not held gives an empty answer and
// no error. The results are not changed by anyone. Safe for concurrent use.
type Store interface {
	// NationalChain returns the consecutive national lists from number from on, as many as fit into maxBytes but at
	// least one if it is held. A contested number gives the list in force.
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	// ListRaw returns the envelope of p's trust list with that digest.
	ListRaw(p trust.Province, digest trust.Digest) ([]byte, error)
	// StatusListRaw returns the copy of p's status list at an address, as its issuer signed it, and its SM3.
	StatusListRaw(p trust.Province, address string) ([]byte, trust.Digest, error)
	// Compaction returns the statement that started a generation of p's log.
	Compaction(p trust.Province, generation uint64) ([]byte, error)
	// Leaves returns leaves of p's log from index from on, to excluded, as many as fit into maxBytes but at least one
	// if it is held.
	Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error)
	// Subtree returns the leaves of p's log from index·2^level on, of that level or, where they have more than maxBytes,
	// of the largest that has not, with their path in the tree of the first size leaves. Nil: not held.
	Subtree(p trust.Province, generation, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)
}

// Adopter takes what was fetched. Every method checks all of its input again and either adopts it for the whole
// cluster, durably, or changes nothing: a *trust.Refusal says which check failed, any other error that it could not be
// decided. On a follower the leader does the work. Safe for concurrent use.
type Adopter interface {
	// AdoptNational takes consecutive national lists. What is held already is no news and no error. A list with a
	// number that is held and another content makes the list contested.
	AdoptNational(ctx context.Context, chain [][]byte) error
	// AdoptUpdate takes a head with what it pins and the view lacks. Of an own or hosted province it takes heads only
	// while the view is unsettled; a bare one makes it so. Leaves staged before and leaves of the update
	// count as one run.
	AdoptUpdate(ctx context.Context, update registry.Update) error
	// AdoptCompaction starts the next generation of a log, with the statement in the update, and a head that pins that
	// generation or a later one. All of the old generation that was compacted must be held, staged leaves included, or
	// nothing; otherwise it is refused as incomplete.
	AdoptCompaction(ctx context.Context, update registry.Update) error
	// StageLeaves keeps leaves of an update whose whole run would be too large for one call: the update as far as it
	// has come, with its head, its list and some leaves, each of which was checked against the root that the head pins.
	// A call continues what is staged and passes over what of it is staged already; without leaves it drops all. Staged
	// leaves count for nothing until an update with a head that pins them is adopted. The View tells how far they reach.
	StageLeaves(ctx context.Context, update registry.Update) error
	// AdoptProof keeps a proof that a foreign province contradicted itself in the session it is in. Of a session the first
	// proof is kept; another one is no error. It needs a head by which the province can be judged.
	AdoptProof(ctx context.Context, proof evidence.Proof) error
}

// A Registry is the cluster's registry as the federation needs it. The federation never closes it.
type Registry interface {
	Viewer
	Store
	Adopter
}

// Records keeps this node's records of use. Safe for concurrent use.
type Records interface {
	// Take keeps records that another province handed over, each once however often it comes, and returns how many when
	// they are durable. The others are never to be taken. After an error they may be sent again.
	Receive(ctx context.Context, uses []wire.Use) (kept int, err error)
}

// entry returns code's entry in the national list in force, and what is held of it; both may be nil.
func lookup(r Viewer, code trust.Province) (*national.Province, *registry.Province) {
	view := r.View()
	if view.National == nil {
		return nil, nil
	}
	entry, ok := view.National.Province(code)
	if !ok {
		return nil, nil
	}
	return entry, view.Provinces[code]
}
