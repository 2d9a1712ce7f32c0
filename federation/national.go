package federation

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

const (
	// nationalLockWait bounds the wait for another walk of the national chain. A stuck walk must
	// not block every province.
	nationalLockWait = 2 * time.Second
	// applyTimeout bounds the wait for a follower to apply a list that its leader accepted.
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

// reachNational walks the national chain up to the number that the head names, and looks for a fork
// if the head names another digest. If the head does not verify under the list in force, it is
// either signed with newer keys or forged, and only its sender is asked.
func (f *fetcher) reachNational(ctx context.Context, c *candidate) error {
	named := c.doc.NationalList
	if f.holdsNational(named) {
		return nil
	}

	sources := []peer.ID{c.source}
	if entry, _ := lookup(f.registry, c.doc.Province); entry != nil && c.verify(entry) == nil {
		sources = f.net.Sources(entry.Code, c.source)
	}

	return f.followNational(ctx, named, sources)
}

// followNational accepts the lists up to the named one. If the chain then lacks that list, it asks
// the sources for the proof of a fork.
func (f *fetcher) followNational(ctx context.Context, named head.NationalRef, sources []peer.ID) (err error) {
	sources = sources[:min(len(sources), nationalSources)]
	if named.Sequence > f.nationalSequence() {
		err = f.walkNational(ctx, named.Sequence, sources)
	}

	if (err != nil && (refusalCode(err) == "" || refusalCode(err) == trust.Equivocation)) || f.holdsNational(named) {
		return err
	}

	for _, source := range sources {
		found := f.claims.once(source, named.Digest, func() error {
			return f.findFork(ctx, source, min(named.Sequence, f.nationalSequence()))
		})
		if refusalCode(found) == trust.Equivocation {
			return found
		}

		if err == nil {
			err = found
		}
	}

	return err
}

// walkNational fetches and accepts the lists up to number want from the first sources that have them.
func (f *fetcher) walkNational(ctx context.Context, want uint64, sources []peer.ID) error {
	defer f.lockNational(ctx)()

	var last error
	for _, source := range sources {
		if last = f.walkFrom(ctx, want, source); last == nil || ctx.Err() != nil {
			return last
		}
	}

	return last
}

// lockNational waits until no other national lists are being received, for at most nationalLockWait.
func (f *fetcher) lockNational(ctx context.Context) (unlock func()) {
	select {
	case f.national <- struct{}{}:
		return func() { <-f.national }
	case <-time.After(nationalLockWait):
	case <-ctx.Done():
	}

	return func() {}
}

// walkFrom walks the chain with one source. It fails if a round makes no progress.
func (f *fetcher) walkFrom(ctx context.Context, want uint64, source peer.ID) error {
	for {
		have := f.nationalSequence()
		if have >= want {
			return nil
		}

		if err := f.fetchNational(ctx, source, wire.NationalRequest{From: have + 1}); err != nil {
			return err
		}

		if err := f.awaitNational(ctx, source, have+1); err != nil {
			return err
		}
	}
}

// awaitNational waits until this node has applied the list with the number want.
func (f *fetcher) awaitNational(ctx context.Context, source peer.ID, want uint64) error {
	if !f.await(ctx, applyTimeout, func() bool { return f.nationalSequence() >= want }) {
		return fmt.Errorf("accepting the national list from %s: number %d is still in force",
			source, f.nationalSequence())
	}

	return nil
}

// fetchNational requests national lists and passes them to the registry.
func (f *fetcher) fetchNational(ctx context.Context, source peer.ID, request wire.NationalRequest) error {
	lists, err := f.requestNational(ctx, source, request)
	if err != nil {
		return err
	}

	return f.acceptNational(ctx, source, lists)
}

// requestNational returns at least one unverified list.
func (f *fetcher) requestNational(ctx context.Context, source peer.ID, request wire.NationalRequest) ([][]byte, error) {
	var reply wire.NationalResponse
	if err := f.net.Request(ctx, source, wire.NationalProtocol, &request, &reply); err != nil {
		return nil, err
	}

	if len(reply.Lists) == 0 {
		return nil, fmt.Errorf("asking %s for national list %d: %w", source, request.From, ErrNotHeld)
	}

	f.report.fetched("national", sizeOf(reply.Lists))
	return reply.Lists, nil
}

func (f *fetcher) acceptNational(ctx context.Context, source peer.ID, lists [][]byte) error {
	err := f.registry.AcceptNational(ctx, lists)
	if code := refusalCode(err); code != "" && code != trust.Equivocation { // a fork is the coordinator's fault
		home, _ := f.net.Admitted().Home(source)
		f.report.count(home, err)
		f.net.Blame(source, err)
	}

	if err != nil {
		return fmt.Errorf("accepting national lists from %s: %w", source, err)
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

// syncNational follows the national list in a peer's summary, and fetches one of the proofs of
// forks that this cluster lacks.
func (f *fetcher) syncNational(ctx context.Context, source peer.ID, theirs *wire.Summary) {
	if f.nationalSequence() == 0 {
		return
	}

	err := f.followNational(
		ctx,
		head.NationalRef{Sequence: theirs.NationalSequence, Digest: theirs.NationalDigest},
		[]peer.ID{source},
	)
	if err == nil { // a cluster that is behind would accept a rival as its next list
		err = f.fetchRival(ctx, source, theirs.Rivals)
	}

	if err != nil {
		f.log.Info("national list not accepted", "peer", source, "number", theirs.NationalSequence, "error", err)
	}
}
