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
	// nationalLockWait bounds the wait for another walk of the national chain. A stuck walk must not block every province.
	nationalLockWait = 2 * time.Second
	// applyTimeout bounds the wait for a follower to apply a list that its leader adopted.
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

// reachNational walks the national chain up to the number that the head names. If the head does not verify under the list in force, it
// is either signed with newer keys or forged, and only its sender is asked.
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

// walkFrom walks the chain with one source. It fails if a round makes no progress.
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
			return fmt.Errorf("adopting the national list from %s: number %d is still in force", source, have)
		}
	}
}

// fetchNational requests the chain starting at number from and passes it to the registry.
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
		return fmt.Errorf("adopting national lists starting at %d from %s: %w", from, source, err)
	}
	return nil
}

// await checks condition after each change of the view, and reports whether it became true in time.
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

// syncNational fetches the national list in a peer's summary if it is newer. It fetches a different list with the same number once.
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

// A digestSet remembers the most recent digests. The zero value is ready to use.
type digestSet struct {
	mu   sync.Mutex
	seen []trust.Digest
}

// maxRivals bounds a digestSet. A peer that invents digests only causes repeated fetches.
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
