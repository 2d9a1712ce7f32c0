package federation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// nationalTurn is how long one waits for another who walks the national chain before doing it as well: a stuck
	// walk must not hold up every province.
	nationalLockWait = 2 * time.Second
	// settleTime is how long a follower's own view may take to show what its leader adopted.
	applyTimeout = 3 * time.Second
	// nationalSources is how many peers one walk tries.
	nationalSources = 4
)

func (f *fetcher) nationalSequence() uint64 {
	if view := f.registry.View(); view.National != nil {
		return view.National.List.Sequence
	}
	return 0
}

// reachNational walks the national chain up to the number that the head names. A head that does not verify under the
// list in force may be signed with keys of the next one, or be a lie: then only its own source is asked.
func (f *fetcher) reachNational(ctx context.Context, c *candidate) error {
	want := c.doc.NationalList.Sequence
	if want <= f.nationalSequence() {
		return nil
	}
	sources := []peer.ID{c.source}
	if entry, _ := lookup(f.registry, c.doc.Province); entry != nil && c.verify(entry) == nil {
		sources = f.net.Sources(entry, c.source)
	}
	return f.walkNational(ctx, want, sources)
}

// walkNational fetches and adopts the lists up to number want from the first sources that have them.
func (f *fetcher) walkNational(ctx context.Context, want uint64, sources []peer.ID) error {
	select {
	case f.national <- struct{}{}:
		defer func() { <-f.national }()
	case <-time.After(nationalLockWait):
	case <-ctx.Done():
		return ctx.Err()
	}
	var last error
	for _, source := range sources[:min(len(sources), nationalSources)] {
		if last = f.walkFrom(ctx, want, source); last == nil || ctx.Err() != nil {
			return last
		}
	}
	return last
}

// walkFrom walks with one source. Every round must bring the view forward, so that it ends.
func (f *fetcher) walkFrom(ctx context.Context, want uint64, source peer.ID) error {
	for {
		have := f.nationalSequence()
		if have >= want {
			return nil
		}
		if err := f.fetchNational(ctx, have+1, source); err != nil {
			return err
		}
		if !f.await(ctx, applyTimeout, func() bool { return f.nationalSequence() > have }) {
			return fmt.Errorf("adopting the national list from %s: number %d still stands", source, have)
		}
	}
}

// fetchNational asks source for the chain from number from on and has it adopted.
func (f *fetcher) fetchNational(ctx context.Context, from uint64, source peer.ID) error {
	var reply wire.NationalResponse
	if err := f.net.Request(ctx, source, wire.NationalProtocol, &wire.NationalRequest{From: from}, &reply); err != nil {
		return err
	}
	if len(reply.Lists) == 0 {
		return fmt.Errorf("asking %s for national list %d: %w", source, from, ErrNotHeld)
	}
	f.report.fetched("national", sizeOf(reply.Lists))
	err := f.registry.AdoptNational(ctx, reply.Lists)
	if refusalCode(err) != "" {
		home, _ := f.net.Admitted().Home(source)
		f.report.count(home, err)
		f.net.Blame(source, err)
	}
	if err != nil {
		return fmt.Errorf("adopting national lists from %d on of %s: %w", from, source, err)
	}
	return nil
}

// await waits until the view fulfils a condition, and reports whether it did in time.
func (f *fetcher) await(ctx context.Context, timeout time.Duration, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		changed := f.registry.Changed()
		if condition() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// absorbNational follows a higher national number, and fetches once another list under the own number.
func (f *fetcher) syncNational(ctx context.Context, source peer.ID, theirs *wire.Summary) {
	view := f.registry.View()
	if view.National == nil {
		return
	}
	var err error
	switch have := view.National; {
	case theirs.NationalSequence > have.Sequence:
		err = f.walkNational(ctx, theirs.NationalSequence, []peer.ID{source})
	case theirs.NationalSequence == have.Sequence && theirs.NationalDigest != have.Digest && f.rivals.first(theirs.NationalDigest):
		err = f.fetchNational(ctx, theirs.NationalSequence, source)
	}
	if err != nil {
		f.log.Info("national list not adopted", "peer", source, "number", theirs.NationalSequence, "error", err)
	}
}

// A rivalBook remembers which other national lists under the own number were looked at. The zero value is ready.
type digestSet struct {
	mu   sync.Mutex
	seen []trust.Digest
}

// maxRivals bounds the memory; who invents digests gets the same list fetched again.
const maxRivals = 64

func (b *digestSet) first(d trust.Digest) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(b.seen, d) {
		return false
	}
	if b.seen = append(b.seen, d); len(b.seen) > maxRivals {
		b.seen = b.seen[1:]
	}
	return true
}
