// Package sample gives tests and benchmarks one province with lists and statuses, at less cost than
// a cluster. Its registry has a single node, but lists, batches and heads pass through package
// consensus as in production, with a real Raft log and real files. There is no exchange with other
// provinces and no HTTP server.
package sample

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/knownkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Config describes the province. Dir and Issuers are required.
type Config struct {
	Dir        string           // data directory; created if missing
	Issuers    int              // 1 to 1,000
	Neighbours []trust.Province // appear in the national list, but publish nothing
	Policy     national.Policy  // zero means national.DefaultPolicy
}

// Properties of the sample province.
const (
	Code trust.Province = "310000" // 上海

	CredentialType = "11310000000000000X001" // the only type that its issuers are granted
)

// A Province is the running sample. Its methods are safe for concurrent use.
type Province struct {
	Registry *consensus.Registry
	Known    *knownkeys.Manager
	CA       *trusttest.CA          // the provincial CA, which certifies the issuers
	Issuers  []*trusttest.Authority // the last one is operated; the others sign their own batches

	world *trusttest.World
	close func() error
	mu    sync.Mutex // guards the issuers' batch numbers
}

// Open creates the province. It returns once the registry has signed a head over the national list
// and the first trust list.
func Open(ctx context.Context, cfg Config) (*Province, error) {
	if cfg.Issuers < 1 || cfg.Issuers > 1000 {
		return nil, fmt.Errorf("creating a sample province: %d issuers, want 1 to 1000", cfg.Issuers)
	}

	w := newWorld(cfg)
	r, stop, err := StartRegistry(ctx, cfg.Dir, w)
	if err != nil {
		return nil, err
	}

	p := &Province{Registry: r, CA: w.Provinces[Code].CA, Issuers: w.Provinces[Code].Authorities, world: w}
	p.Known = knownkeys.New(r, knownkeys.DefaultBudget, slog.New(slog.DiscardHandler))
	p.close = Background(p.Known.Run, stop)
	err = p.publish(ctx, p.TrustList(1, trust.Digest{}, nil))
	if err == nil {
		err = r.Linearize(ctx)
	}

	if err != nil {
		return nil, errors.Join(err, p.Close())
	}

	return p, nil
}

func newWorld(cfg Config) *trusttest.World {
	w := trusttest.NewWorld(trusttest.Config{Policy: cfg.Policy})
	own := w.Admit(Code)
	own.CA = w.Root.NewSubordinate("sample provincial CA")
	digits := max(2, len(strconv.Itoa(cfg.Issuers))) // so that the IDs sort numerically
	for i := 1; i <= cfg.Issuers; i++ {
		own.AddAuthority(trusttest.AuthorityConfig{
			ID:       fmt.Sprintf("issuer-%0*d", digits, i),
			Types:    []string{CredentialType},
			Operated: i == cfg.Issuers,
		})
	}

	own.NewAnchors = append(own.NewAnchors, trusttest.Anchor("ca", own.Authorities[0].Code, own.CA.Certificate))
	for _, code := range cfg.Neighbours {
		w.Admit(code)
	}

	w.NextNational(nil)
	return w
}

// Close stops the registry and returns its error, if any. It keeps the data directory and is
// idempotent.
func (p *Province) Close() error { return p.close() }

// NextNational returns the envelope of a national list that follows the one in force.
func (p *Province) NextNational() []byte {
	return p.world.SignSuccessor(p.Registry.View().National, nil).Raw
}

// TrustList returns the envelope of a trust list with the initial anchors. previous is zero for
// number 1. change, which may be nil, edits the list before it is signed.
func (p *Province) TrustList(number uint64, previous trust.Digest, change func(*list.List)) []byte {
	own := p.world.Provinces[Code]
	l := own.DraftList()
	l.Number = number
	l.Previous = previous
	if change != nil {
		change(l)
	}

	return trusttest.Must(l.Sign(own.ListKey()))
}

// Publish publishes the next TrustList and waits until a head covers it.
func (p *Province) Publish(ctx context.Context, change func(*list.List)) error {
	current := p.Registry.View().Provinces[Code].List
	return p.publish(ctx, p.TrustList(current.Number+1, current.Digest, change))
}

func (p *Province) publish(ctx context.Context, envelope []byte) error {
	if err := retryNoLeader(ctx, func() error { return p.Registry.PublishList(ctx, envelope) }); err != nil {
		return err
	}

	return p.WaitHead(ctx)
}

// WaitHead waits until a signed head covers the current national list, trust list and log.
func (p *Province) WaitHead(ctx context.Context) error {
	for {
		changed := p.Registry.Changed()
		v := p.Registry.View()
		own := v.Provinces[Code]
		if own != nil && own.List != nil && own.Head != nil && own.Head.TrustList.Digest == own.List.Digest &&
			own.Head.Head.Log.Size == own.Log.Size && own.Head.NationalList.Digest == v.National.Digest {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("waiting for a head: %w", ctx.Err())
		}
	}
}

// SetStatus appends one batch that gives all handles the status, effective now.
func (p *Province) SetStatus(
	ctx context.Context,
	a *trusttest.Authority,
	status statuslog.Status,
	handles ...trusttest.Handle,
) (consensus.Receipt, error) {
	events := make([]statuslog.Event, len(handles))
	for i, h := range handles {
		events[i] = trusttest.Event(h, status)
	}

	if a.Operated {
		return p.Registry.AppendEvents(ctx, a.Code, events)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	receipt, err := p.Registry.AppendBatch(ctx, a.SignBatch(a.Number+1, events...))
	if err == nil {
		a.Number++
	}

	return receipt, err
}

// HeadKey returns the key that signs the heads.
func (p *Province) HeadKey() *sm2sig.PrivateKey { return p.world.Provinces[Code].HeadKey() }
