// Package adopt turns signed input into commands: national lists, trust lists, status batches and the updates of other provinces. The
// leader verifies everything before it proposes a command, so that apply only compares and stores.
//
// Each request in requests.go has one method of Adopter, which runs on the leader. The Adopter reuses checks made in its own process
// (see head.Verified), but never those of a forwarding node.
package adopt

import (
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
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
