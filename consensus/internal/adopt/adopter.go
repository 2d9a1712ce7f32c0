// Package adopt turns signed input into commands: national lists, trust lists, status batches and the updates of other provinces. The
// leader verifies everything before it proposes a command, so that apply only compares and stores.
//
// Any node accepts input through a Client and forwards it to the leader's Adopter. The Adopter reuses checks made in its own process
// (see head.Verified), but never those of a forwarding node.
package adopt

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An Adopter verifies input and proposes it. It runs on the leader and is safe for concurrent use.
type Adopter struct {
	cfg     replica.Config
	source  *state.Source
	leader  *leader.Leader
	backlog *backlog.Gate // admits the batches of authorities

	updating  sync.Map // by province, a chan struct{} that is full while an update is adopted
	signers   signerCache
	placing   chan struct{} // full while places in status lists are assigned
	evaluator evaluator
	baseless  baselessQuota
	badLeaves state.BadLeaves
}

// New returns an adopter that proposes through l. The methods that only verify need neither l nor gate.
func New(cfg replica.Config, source *state.Source, l *leader.Leader, gate *backlog.Gate) *Adopter {
	return &Adopter{
		cfg: cfg, source: source, leader: l, backlog: gate,
		placing: make(chan struct{}, 1), evaluator: evaluator{turn: make(chan struct{}, 1), known: map[findingsKey]list.Findings{}},
	}
}

// A Client submits input to the leader from any node. It is safe for concurrent use.
type Client struct {
	own    trust.Province
	now    func() trust.Time
	source *state.Source
	submit func(context.Context, Input) (state.Reply, error)
}

// NewClient returns a client. submit delivers an input to the leader, possibly more than once, and returns a refusal as an error.
func NewClient(own trust.Province, now func() trust.Time, source *state.Source, submit func(context.Context, Input) (state.Reply, error)) *Client {
	return &Client{own, now, source, submit}
}
