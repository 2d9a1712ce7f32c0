// Package accept verifies input on the leader and turns it into commands for the state machine. The
// input is national lists, trust lists, status batches, and updates of other provinces: a signed
// head with the trust list and log leaves that it commits to. Unsigned requests, such as proposals,
// are checked for their form (unsigned.go).
//
// Signatures and certificate paths are expensive to verify, and the state machine applies one
// command at a time on every node. So the leader verifies them once, before it proposes, and apply
// only compares and stores. The state may change in between. A command therefore names what it was
// verified against (state.VerificationBasis); if that no longer holds, it has no effect and is
// verified again. Package state/audit later repeats the verification on each node.
//
// Each request in requests.go has one method of Verifier. It reuses checks made in its own process
// (see head.Verified), but never those of a node that forwarded the request. A mirror, which has no
// cluster, runs the same Verifier (package standalone).
package accept

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A Proposer submits commands to the state machine. It must be safe for concurrent use.
type Proposer interface {
	// VerifyAndCommit calls verify with the newest read transaction and submits the command that
	// verify returns; a nil command means that there is nothing to do. VerifyAndCommit calls verify
	// again if the state changed in between. A refusal is returned as an error.
	VerifyAndCommit(ctx context.Context, verify func(*state.ReadTx) (any, error)) (state.Reply, error)
	// Commit submits a command. It returns an error unless the command took effect.
	Commit(ctx context.Context, command any) (state.Reply, error)
}

// Config configures a Verifier. Verifying national lists needs no Proposer.
type Config struct {
	Pin      trust.Digest // digest of the first national list
	Now      func() trust.Time
	Source   *state.ViewSource
	Proposer Proposer
	// RaiseToListBlocks puts state.VersionListBlocks in force, or returns a Behind refusal that says why not.
	// It is called only under cluster version 1, possibly concurrently.
	RaiseToListBlocks func(context.Context) error

	// The remaining fields are set only in a province's cluster.
	LocalProvince trust.Province
	// BacklogLimiter admits the batches of authorities.
	BacklogLimiter *backlog.Limiter
	// RecoverIfHeadLost starts a recovery if the cluster signed the head and has since lost it.
	RecoverIfHeadLost func(context.Context, *head.Document) error
}

// A Verifier verifies input and proposes it. It runs on the leader and is safe for concurrent use.
type Verifier struct {
	cfg Config

	updateLocks             sync.Map // province → chan struct{}, which is full while an update is being accepted
	countProgressByProvince sync.Map // province → *state.CountProgress
	checkedListsByProvince  sync.Map // province → *checkedList, while its leaves are being staged
	findingsByProvince      sync.Map // province → *cachedFindings
	reevaluationsByProvince sync.Map // province → *cachedReevaluation

	smallListSem chan struct{} // full while a small trust list is being evaluated
	nationalSem  chan struct{} // full while national lists are being accepted
	publishSem   chan struct{} // full while a trust list of the local province is being published
	listTasks    *taskGroup

	unauthenticatedQuota unauthenticatedQuota
	badLeaves            state.BadLeafCache

	migrationProblem atomic.Pointer[string] // see MigrationProblem
}

// New returns a verifier, which the caller must close.
func New(cfg Config) *Verifier {
	return &Verifier{
		cfg:          cfg,
		smallListSem: make(chan struct{}, 1),
		nationalSem:  make(chan struct{}, 1),
		publishSem:   make(chan struct{}, 1),
		listTasks:    newTaskGroup(),
	}
}

// Close interrupts the evaluations in progress and waits until they have stopped. A list takes
// effect in a single command, so it is either accepted completely or not at all. Later requests
// that carry a list fail with state.ErrClosed.
func (v *Verifier) Close() { v.listTasks.close() }
