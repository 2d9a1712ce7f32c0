package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// deltaPause follows each delta, so that a source with endless ones cannot take a core.
	deltaPause = 10 * time.Millisecond
	// quietTime is how long no delta must have come before a pointer to an earlier base counts. A
	// gate may repeat an old pointer, but the base in use may also be forged.
	quietTime = 3 * time.Second
	// onceDeltas bounds the deltas that Once reads from a source.
	onceDeltas = 100_000
)

// An upstream reads the bases and deltas of one source, and turns them into offers.
type upstream struct {
	*Follower
	source         Source
	slots          chan struct{} // semaphore for the provinces that fetch parts from it
	truncatedBytes atomic.Int64  // of its reports about all provinces

	// Owned by the goroutine that reads the source.
	last     *delta.Manifest // nil before the first base
	lastAt   time.Time
	pointer  delta.Pointer        // whose base was read last
	national *delta.NationalChain // nil once it is accepted

	// Guarded by Follower.mu.
	offers         map[trust.Province]*offer
	reading        retry // of the pointer, bases and deltas
	chain          retry // of the national lists
	contact        time.Time
	notFresh       bool      // by its own word at that contact
	clock, clockAt time.Time // see UpstreamStatus
}

// follow reads the source until ctx ends. It calls offered after each manifest.
func (u *upstream) follow(ctx context.Context, offered func()) {
	for wait := time.Duration(0); delay.Sleep(ctx, wait) == nil; {
		began := time.Now()
		advanced, err := u.advance(ctx)
		offered()
		wait = max(minRetry-time.Since(began), 0)
		switch { // no pause if the source has already waited
		case advanced && !u.last.IsBase:
			wait = deltaPause
		case err != nil:
			wait = u.reading.delay // only this goroutine writes it
		}
	}
}

// once reads the source to its end and tries every offer.
func (u *upstream) once(ctx context.Context) error {
	u.last = nil
	u.chain.at = time.Time{}
	_, live := u.source.(liveSource)
	for n := range onceDeltas {
		advanced, err := u.advance(ctx)
		if err != nil && n == 0 {
			return err
		}

		u.drain(ctx)
		if !advanced || live {
			break
		}
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	failures := []error{ctx.Err(), u.reading.err, u.chain.err}
	for _, code := range slices.Sorted(maps.Keys(u.offers)) {
		failures = append(failures, u.offers[code].err)
	}

	return errors.Join(failures...)
}

// advance reads the next delta, or else a base that helps, and makes its offers. It reports whether
// it found one.
func (u *upstream) advance(ctx context.Context) (advanced bool, err error) {
	m, err := u.next(ctx)
	if m != nil {
		u.last = m
		u.lastAt = time.Now()
		u.national = cmp.Or(m.National, u.national)
	}

	if u.national != nil && !time.Now().Before(u.chain.at) {
		u.tryNational(ctx)
	}

	if ctx.Err() != nil {
		u.last = nil // its offers are lost
		return false, ctx.Err()
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if m != nil {
		err = u.offer(m)
	}

	u.note(m != nil, err)
	return m != nil, err
}

func (u *upstream) next(ctx context.Context) (*delta.Manifest, error) {
	var damage error
	if u.last != nil {
		m, err := fetchManifest(ctx, u.source, delta.DeltaName(u.last.Series, u.last.Number+1))
		if errors.Is(err, ErrNotYet) && !u.failing() {
			return nil, nil // the publisher has nothing newer, so the pointer cannot help
		} else if errors.Is(err, errDamaged) {
			damage = err
		} else if !errors.Is(err, ErrMissing) {
			return m, err
		}
	}

	pointer, err := fetch(ctx, u.source, delta.PointerName, delta.ReadPointer)
	if err != nil {
		return nil, err
	}

	if !u.wants(pointer) {
		return nil, damage
	}

	m, err := fetchManifest(ctx, u.source, delta.BaseName(pointer.Series, pointer.BaseNumber))
	if err == nil {
		u.pointer = *pointer
	}

	return m, err
}

// wants reports whether to read a base when the next delta is not there.
func (u *upstream) wants(p *delta.Pointer) bool {
	switch {
	case u.last == nil:
		return true
	case p.Series == u.pointer.Series && p.BaseNumber == u.pointer.BaseNumber:
		return false
	case time.Since(u.lastAt) > quietTime:
		return true
	case p.Series != u.last.Series:
		return p.WrittenAt >= u.last.WrittenAt
	case p.BaseNumber > u.last.Number:
		return true
	}

	return p.BaseNumber > u.pointer.BaseNumber && u.failing() // a later base may name parts that have arrived
}

func (u *upstream) failing() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.failure() != nil
}

// offer passes the entries of m to their provinces. The caller holds mu.
func (u *upstream) offer(m *delta.Manifest) error {
	if m.IsBase { // it replaces all earlier offers
		for _, o := range u.offers {
			o.steps = nil
			o.bases = o.bases + 1
			if !slices.ContainsFunc(m.Provinces, func(p delta.Province) bool { return p.Code == o.code }) {
				u.withdraw(o)
			}
		}
	}

	for _, entry := range m.Provinces {
		o := u.offers[entry.Code]
		if o == nil {
			if len(u.offers) == national.MaxProvinces {
				return fmt.Errorf("reading %s: more than %d provinces", m.Name(), national.MaxProvinces)
			}

			o = &offer{from: u, province: u.province(entry.Code)}
			u.offers[entry.Code] = o
			o.offers = append(o.offers, o)
		}

		o.add(newStep(entry))
	}

	return nil
}

// withdraw forgets an offer. The caller holds mu.
func (u *upstream) withdraw(o *offer) {
	delete(u.offers, o.code)
	o.offers = slices.DeleteFunc(o.offers, func(other *offer) bool { return other == o })
	if len(o.offers) == 0 && !o.working {
		delete(u.provinces, o.code)
	}
}

// note records the result of one reading. The caller holds mu.
func (u *upstream) note(advanced bool, err error) {
	now := u.cfg.Clock()
	var said answer
	live, isLive := u.source.(liveSource)
	if isLive {
		said = live.lastAnswer()
	}

	if advanced || (isLive && err == nil) {
		// an old file in a directory does not show that its source is running
		u.contact = now
		u.notFresh = said.notFresh
	}

	if err != nil {
		if u.reading.failed(err, time.Now(), now) {
			u.cfg.Logger.Warn("an upstream cannot be read", "upstream", u.source.String(), "error", err)
		}

		u.settle()
		return
	}

	if u.reading.err != nil {
		u.cfg.Logger.Info("an upstream can be read again", "upstream", u.source.String())
	}

	u.reading = (retry{})
	if !said.date.IsZero() {
		u.clock = said.date.Round(0)
		u.clockAt = now
	}

	u.settle()
}

func (u *upstream) tryNational(ctx context.Context) {
	began := time.Now()
	err := u.acceptNational(ctx, u.national)
	u.mu.Lock()
	defer u.mu.Unlock()

	if err == nil {
		u.national = nil
		u.chain = retry{}
	} else if ctx.Err() == nil && u.chain.failed(err, began, u.cfg.Clock()) {
		u.cfg.Logger.Warn("the national lists of an upstream are not accepted",
			"upstream", u.source.String(), "error", err)
	}
}

// acceptNational accepts the lists that the registry lacks, and the proofs of forks.
func (u *upstream) acceptNational(ctx context.Context, n *delta.NationalChain) error {
	from, err := u.firstLacking(n)
	if err != nil {
		return err
	}

	for i := from; i < len(n.Lists); i++ {
		if err := u.acceptList(ctx, n.Lists[i]); err != nil {
			return fmt.Errorf("accepting national list %d: %w", n.FirstSequence+uint64(i), err)
		}
	}

	for _, rival := range n.ConflictingLists { // only now: a registry that is behind would accept a rival as its next list
		if err := u.acceptList(ctx, rival); err != nil && refusalCode(err) != trust.Equivocation {
			return fmt.Errorf("accepting the proof of a fork of the national list: %w", err)
		}
	}

	return nil
}

func (u *upstream) acceptList(ctx context.Context, digest trust.Digest) error {
	raw, err := fetchDocument(ctx, u.source, digest)
	if err != nil {
		return err
	}

	return u.cfg.Registry.AcceptNational(ctx, [][]byte{raw})
}

// firstLacking returns the index of the first list of n that the registry lacks. If the chains have
// forked, that list proves it.
func (u *upstream) firstLacking(n *delta.NationalChain) (int, error) {
	held := u.cfg.Registry.View().National
	if held == nil {
		if i := slices.Index(n.PayloadDigests, u.cfg.Pin); i >= 0 {
			return i, nil
		}

		return 0, trust.Refuse(
			trust.NotPinned,
			"none of the upstream's national lists %d to %d has digest %s: it belongs to another federation, "+
				"or it started after that list",
			n.FirstSequence,
			n.FirstSequence+uint64(len(n.Lists))-1,
			u.cfg.Pin,
		)
	}

	i := int(min(uint64(len(n.Lists)), max(held.Sequence+1, n.FirstSequence)-n.FirstSequence))
	for ; i > 0; i-- {
		sequence := n.FirstSequence + uint64(i-1)
		_, own, err := storedNational(u.cfg.Registry, sequence)
		if err != nil {
			return 0, err
		}

		// the own chain starts later, or they agree up to here
		if own.Sequence != sequence || own.Digest == n.PayloadDigests[i-1] {
			break
		}
	}

	return i, nil
}
