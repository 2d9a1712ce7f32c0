// Package accept turns signed input into commands: national lists, trust lists, status batches and the updates of other provinces. The
// leader verifies everything before it proposes a command, so that apply only compares and stores. A mirror is its own leader.
//
// Each request in requests.go has one method of Verifier, which runs on the leader. The Verifier reuses checks made in its own process
// (see head.Verified), but never those of a forwarding node.
package accept

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Proposer has commands applied to the state. It must be safe for concurrent use.
type Proposer interface {
	// Write calls verify with the latest reading and has the command that it returns applied; nil means that there is nothing to do.
	// It calls verify again if the state changed in between. A refusal is an error.
	Write(ctx context.Context, verify func(*state.ReadTx) (any, error)) (state.Reply, error)
	// Commit has a command applied. It returns an error unless the command took effect.
	Commit(ctx context.Context, command any) (state.Reply, error)
}

// Config configures a Verifier. The methods that only verify need no Proposer.
type Config struct {
	Pin      trust.Digest // of the first national list
	Now      func() trust.Time
	Source   *state.Source
	Proposer Proposer

	// Only a province's own cluster has these.
	Own        trust.Province
	Backlog    *backlog.Limiter                            // admits the batches of authorities
	NoticeLost func(context.Context, *head.Document) error // starts a recovery if the head is an own one that the cluster has lost
}

// A Verifier verifies input and proposes it. It runs on the leader and is safe for concurrent use.
type Verifier struct {
	cfg Config

	updating        sync.Map // by province, a chan struct{} that is full while an update is accepted
	evaluator       evaluator
	unauthenticated unauthenticatedQuota
	badLeaves       state.BadLeaves
}

// New returns a verifier.
func New(cfg Config) *Verifier {
	return &Verifier{
		cfg: cfg, evaluator: evaluator{turn: make(chan struct{}, 1), known: map[findingsKey]list.Findings{}},
	}
}
