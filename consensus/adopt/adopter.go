// Package adopt turns what comes signed from outside into commands: national lists, trust lists, batches of status events, and what other
// provinces publish. The leader verifies all of it before it proposes anything, so that applying a command compares and stores, and no more.
//
// Any node takes what comes, with a Client, and hands it to the leader, whose Adopter does not rely on what that node found out.
package adopt

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
)

// Config is what an Adopter needs of its node.
type Config struct {
	Own         trust.Province // whose registry it is
	Pin         trust.Digest   // of the first national list
	PublicLists string         // see consensus.Config
	Now         func() trust.Time
	Source      *reading.Source

	// Write proposes the command that verify makes of the newest reading; nil: there is nothing to do. When the state has moved meanwhile verify
	// is called again.
	Write func(ctx context.Context, verify func(*reading.Reading) (any, error)) (state.Reply, error)
	// Propose proposes a command that needs no verification.
	Propose func(ctx context.Context, command any) (state.Reply, error)
	// NoticeLost looks whether a head is of the own province, which has lost it.
	NoticeLost func(context.Context, *head.Document) error
}

// An Adopter verifies what came from outside and proposes it. Its node must lead. It may be used by many goroutines.
type Adopter struct {
	cfg        Config
	updating   sync.Map      // by province, a chan struct{} that is full while an update is adopted
	placing    chan struct{} // held while places in status lists are given
	evaluating evaluating
	baseless   baselessQuota
	badLeaves  state.BadLeaves
}

// New returns an adopter.
func New(cfg Config) *Adopter {
	return &Adopter{cfg: cfg, placing: make(chan struct{}, 1), evaluating: evaluating{turn: make(chan struct{}, 1), known: map[evaluated]list.Findings{}}}
}

// A Client has the leader, wherever it is, adopt what came from outside. It may be used by many goroutines.
type Client struct {
	own    trust.Province
	now    func() trust.Time
	source *reading.Source
	hand   func(context.Context, Input) (state.Reply, error)
}

// NewClient returns a client. hand has the leader do what an input asks for, and may repeat it; what it refuses is an error.
func NewClient(own trust.Province, now func() trust.Time, source *reading.Source, hand func(context.Context, Input) (state.Reply, error)) *Client {
	return &Client{own, now, source, hand}
}
