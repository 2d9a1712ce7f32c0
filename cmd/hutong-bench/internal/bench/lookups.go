package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	lookupSample = 1 << 16                 // subjects of each kind
	lookupTime   = 1500 * time.Millisecond // for each kind
	quiet        = time.Hour               // Raft timeout that keeps a read-only registry from starting an election
)

// lookUp opens a stopped node's registry and checks the first event of every acknowledged write. It
// then measures look-ups of a sample of the events and of subjects without events.
func (m *registryRun) lookUp(ctx context.Context) (err error) {
	r, err := openStopped(m.own.Nodes[0].ConfigFile)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, r.Close()) }()

	check := func(want expectation) error { return expect(r, want) }
	for _, p := range m.writer.pushes {
		if err := check(p.expectation(0)); err != nil {
			return err
		}
	}

	present := m.writer.sample()
	absent := make([]expectation, lookupSample)
	for i := range absent {
		absent[i].subject = revocation(m.writer.reserve(1)).Subject

		// warms the caches, as in a serving node
		if err := errors.Join(check(present[i]), check(absent[i])); err != nil {
			return err
		}
	}

	moved := present[0]
	missing := absent[0]
	unexpected := present[0]
	moved.ref.Position++
	missing.authority = moved.authority
	unexpected.authority = ""
	if check(moved) == nil || check(missing) == nil || check(unexpected) == nil {
		return fmt.Errorf("%w: the look-up check accepts a moved, missing or unexpected event", errWrongResult)
	}

	lookups := func(all []expectation) *workload {
		return newWorkload(cores(), 1, func(worker int) func() error { return cycle(all, worker*7919, check) })
	}

	f := m.figures
	hits := lookups(present)
	misses := lookups(absent)
	err = alternate(ctx, lookupTime, hits, misses)
	f.PresentRate = hits.rate()
	f.AbsentRate = misses.rate()
	f.PresentP50, f.PresentP99 = hits.latencies().percentiles(time.Microsecond, 1)
	f.AbsentP50, f.AbsentP99 = misses.latencies().percentiles(time.Microsecond, 1)
	return err
}

// An expectation is the expected result of a look-up. An empty authority means that the subject has
// no event.
type expectation struct {
	subject   trust.Subject
	ref       statuslog.EventRef // for operated events, only the position is known
	authority string
	operator  bool
}

// openStopped opens the registry of a stopped node in this process.
func openStopped(file string) (*consensus.Registry, error) {
	cfg, err := config.Load(file)
	if err != nil {
		return nil, err
	}

	c := consensus.Config{
		Dir:              cfg.DataDir,
		NodeID:           cfg.Node,
		Bind:             cfg.Self().Address,
		LocalProvince:    cfg.ProvinceCode(),
		Pin:              cfg.NationalPinDigest(),
		ClusterNonce:     cfg.ClusterID(),
		Logger:           slog.New(slog.DiscardHandler),
		HeartbeatTimeout: quiet,
		ElectionTimeout:  quiet,
	}
	for _, m := range cfg.Cluster.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Address: m.Address})
	}

	return consensus.Open(c)
}

// expect looks up a subject as a verdict does, and checks the result.
func expect(r *consensus.Registry, want expectation) error {
	tx := r.ReadTx()
	defer tx.Close()

	entries, err := tx.Events(sample.Code, "", statuslog.KindCredential, want.subject)
	if err != nil {
		return err
	}

	if want.authority == "" && len(entries) == 0 {
		return nil
	}

	if want.authority == "" || len(entries) != 1 {
		return fmt.Errorf("%w: %d events about a subject of authority %q", errWrongResult, len(entries), want.authority)
	}

	e := entries[0]
	if e.Operator {
		e.Ref.Index = 0
	}

	if e.Ref != want.ref ||
		e.Authority != want.authority ||
		e.Operator != want.operator ||
		e.Status != statuslog.StatusRevoked {
		return fmt.Errorf("%w: found an event at %+v by %s, want %+v by %s",
			errWrongResult, e.Ref, e.Authority, want.ref, want.authority)
	}

	return nil
}

func (p *push) expectation(index uint64) expectation {
	return expectation{
		subject:   revocation(p.first + index).Subject,
		authority: p.by.Code,
		operator:  p.by.Operated,
		ref:       statuslog.EventRef{Position: p.position, Index: uint32(index)},
	}
}

// sample returns a uniform sample of the events that authorities signed.
func (w *writer) sample() []expectation {
	ends := make([]uint64, len(w.pushes))
	total := uint64(0)
	for i, p := range w.pushes {
		if !p.by.Operated {
			total += uint64(p.events)
		}

		ends[i] = total
	}

	out := make([]expectation, lookupSample)
	for i := range out {
		n := rand.Uint64N(total)
		at, _ := slices.BinarySearch(ends, n+1)
		p := w.pushes[at]
		out[i] = p.expectation(n - (ends[at] - uint64(p.events)))
	}

	return out
}
