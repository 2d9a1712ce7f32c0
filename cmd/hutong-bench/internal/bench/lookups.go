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
	lookupSampleSize = 1 << 16                 // subjects of each kind
	lookupDuration   = 1500 * time.Millisecond // for each kind
	// Raft timeout that keeps a read-only registry from starting an election.
	noElectionTimeout = time.Hour
)

// measureLookups opens a stopped node's registry and checks the first event of every acknowledged
// write. It then measures lookups of a sample of the events and of subjects without events.
func (r *registryRun) measureLookups(ctx context.Context) (err error) {
	registry, err := openStoppedRegistry(r.localCluster.Nodes[0].ConfigFile)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, registry.Close()) }()

	check := func(want expectation) error { return checkLookup(registry, want) }
	for _, p := range r.writer.ackedPushes {
		if err := check(p.expectation(0)); err != nil {
			return err
		}
	}

	present := r.writer.sampleExpectations()
	absent := make([]expectation, lookupSampleSize)
	for i := range absent {
		absent[i].subject = newRevocation(r.writer.reserveHandles(1)).Subject

		// warms the caches, as in a serving node
		if err := errors.Join(check(present[i]), check(absent[i])); err != nil {
			return err
		}
	}

	movedEvent := present[0]
	missingEvent := absent[0]
	unexpectedEvent := present[0]
	movedEvent.ref.Position++
	missingEvent.authority = movedEvent.authority
	unexpectedEvent.authority = ""
	if check(movedEvent) == nil || check(missingEvent) == nil || check(unexpectedEvent) == nil {
		return fmt.Errorf("%w: the lookup check accepted a moved, missing or unexpected event", errWrongResult)
	}

	newLookupWorkload := func(expectations []expectation) *workload {
		return newWorkload(
			coreCount(),
			1,
			func(worker int) func() error { return cycle(expectations, worker*7919, check) },
		)
	}

	f := r.figures
	hits := newLookupWorkload(present)
	misses := newLookupWorkload(absent)
	err = runAlternately(ctx, lookupDuration, hits, misses)
	f.PresentRate = hits.rate()
	f.AbsentRate = misses.rate()
	f.PresentP50, f.PresentP99 = hits.latencies().percentiles(time.Microsecond, 1)
	f.AbsentP50, f.AbsentP99 = misses.latencies().percentiles(time.Microsecond, 1)
	return err
}

// An expectation is the expected result of a lookup. An empty authority means that the subject has
// no event.
type expectation struct {
	subject          trust.Subject
	ref              statuslog.EventRef // for operated events, only the position is known
	authority        string
	isOperatorSigned bool
}

// openStoppedRegistry opens the registry of a stopped node in this process.
func openStoppedRegistry(configFile string) (*consensus.Registry, error) {
	cfg, err := config.Load(configFile)
	if err != nil {
		return nil, err
	}

	registryCfg := consensus.Config{
		Dir:              cfg.DataDir,
		NodeID:           cfg.Node,
		BindAddr:         cfg.LocalMember().Address,
		LocalProvince:    cfg.ProvinceCode(),
		Pin:              cfg.NationalPinDigest(),
		ClusterNonce:     cfg.ClusterID(),
		Logger:           slog.New(slog.DiscardHandler),
		HeartbeatTimeout: noElectionTimeout,
		ElectionTimeout:  noElectionTimeout,
	}
	for _, m := range cfg.Cluster.Members {
		registryCfg.Members = append(registryCfg.Members, consensus.Member{ID: m.ID, Address: m.Address})
	}

	return consensus.Open(registryCfg)
}

// checkLookup looks up a subject as a verdict does, and checks the result.
func checkLookup(r *consensus.Registry, want expectation) error {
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
		return fmt.Errorf("%w: unexpected number of events (%d) about a subject of authority %q",
			errWrongResult, len(entries), want.authority)
	}

	e := entries[0]
	if e.Operator {
		e.Ref.Index = 0
	}

	if e.Ref != want.ref ||
		e.Authority != want.authority ||
		e.Operator != want.isOperatorSigned ||
		e.Status != statuslog.StatusRevoked {
		return fmt.Errorf("%w: found an event at %+v by %s, expected %+v by %s",
			errWrongResult, e.Ref, e.Authority, want.ref, want.authority)
	}

	return nil
}

func (p *push) expectation(index uint64) expectation {
	return expectation{
		subject:          newRevocation(p.firstHandle + index).Subject,
		authority:        p.authority.Code,
		isOperatorSigned: p.authority.Operated,
		ref:              statuslog.EventRef{Position: p.position, Index: uint32(index)},
	}
}

// sampleExpectations returns a uniform sample of the events that authorities signed.
func (w *writer) sampleExpectations() []expectation {
	cumulativeCounts := make([]uint64, len(w.ackedPushes))
	total := uint64(0)
	for i, p := range w.ackedPushes {
		if !p.authority.Operated {
			total += uint64(p.eventCount)
		}

		cumulativeCounts[i] = total
	}

	expectations := make([]expectation, lookupSampleSize)
	for i := range expectations {
		n := rand.Uint64N(total)
		pushIndex, _ := slices.BinarySearch(cumulativeCounts, n+1)
		p := w.ackedPushes[pushIndex]
		expectations[i] = p.expectation(n - (cumulativeCounts[pushIndex] - uint64(p.eventCount)))
	}

	return expectations
}
