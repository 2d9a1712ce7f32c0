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
	// nationalLockTimeout bounds the wait for another walk of the national chain. A stuck walk must
	// not block every province.
	nationalLockTimeout = 2 * time.Second
	// applyTimeout bounds the wait for a follower to apply a list that its leader accepted.
	applyTimeout = 3 * time.Second
	// maxNationalSources is how many peers one walk tries.
	maxNationalSources = 4
)

func (f *fetcher) nationalSequence() uint64 {
	if view := f.registry.View(); view.National != nil {
		return view.National.List.Sequence
	}

	return 0
}

// syncNationalForHead walks the national chain up to the number that the head names, and looks for
// a fork if the head names a different digest. If the head does not verify under the list in force,
// it is either signed with newer keys or forged, and only its sender is asked.
func (f *fetcher) syncNationalForHead(ctx context.Context, cand *candidate) error {
	ref := cand.doc.NationalList
	if f.hasNational(ref) {
		return nil
	}

	sources := []peer.ID{cand.source}
	if entry, _ := lookupProvince(f.registry, cand.doc.Province); entry != nil && cand.verify(entry) == nil {
		sources = f.net.SourcesFor(entry.Code, cand.source)
	}

	return f.followNational(ctx, ref, sources)
}

// followNational accepts the national lists up to ref. If ref is still not in the chain after that,
// it asks the sources for the proof of a fork.
func (f *fetcher) followNational(ctx context.Context, ref head.NationalRef, sources []peer.ID) (err error) {
	sources = sources[:min(len(sources), maxNationalSources)]
	if ref.Sequence > f.nationalSequence() {
		err = f.walkNational(ctx, ref.Sequence, sources)
	}

	if (err != nil && (refusalCode(err) == "" || refusalCode(err) == trust.Equivocation)) || f.hasNational(ref) {
		return err
	}

	for _, source := range sources {
		forkErr := f.claims.checkOnce(source, ref.Digest, func() error {
			return f.findNationalFork(ctx, source, min(ref.Sequence, f.nationalSequence()))
		})
		if refusalCode(forkErr) == trust.Equivocation {
			return forkErr
		}

		if err == nil {
			err = forkErr
		}
	}

	return err
}

// walkNational fetches and accepts the lists up to targetSequence from the first sources that have
// them.
func (f *fetcher) walkNational(ctx context.Context, targetSequence uint64, sources []peer.ID) error {
	defer f.lockNational(ctx)()

	var lastErr error
	for _, source := range sources {
		if lastErr = f.walkNationalFrom(ctx, targetSequence, source); lastErr == nil || ctx.Err() != nil {
			return lastErr
		}
	}

	return lastErr
}

// lockNational waits until no other national lists are being received, for at most
// nationalLockTimeout.
func (f *fetcher) lockNational(ctx context.Context) (unlock func()) {
	select {
	case f.nationalLock <- struct{}{}:
		return func() { <-f.nationalLock }
	case <-time.After(nationalLockTimeout):
	case <-ctx.Done():
	}

	return func() {}
}

// walkNationalFrom walks the chain with one source. It fails if a round makes no progress.
func (f *fetcher) walkNationalFrom(ctx context.Context, targetSequence uint64, source peer.ID) error {
	for {
		currentSequence := f.nationalSequence()
		if currentSequence >= targetSequence {
			return nil
		}

		if err := f.fetchNational(ctx, source, wire.NationalRequest{From: currentSequence + 1}); err != nil {
			return err
		}

		if err := f.awaitNational(ctx, source, currentSequence+1); err != nil {
			return err
		}
	}
}

// awaitNational waits until this node has applied the national list numbered targetSequence.
func (f *fetcher) awaitNational(ctx context.Context, source peer.ID, targetSequence uint64) error {
	if !f.awaitCondition(ctx, applyTimeout, func() bool { return f.nationalSequence() >= targetSequence }) {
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
	var response wire.NationalResponse
	if err := f.net.Request(ctx, source, wire.NationalProtocol, &request, &response); err != nil {
		return nil, err
	}

	if len(response.Lists) == 0 {
		return nil, fmt.Errorf("asking %s for national list %d: %w", source, request.From, ErrNotHeld)
	}

	f.reporter.countFetchedBytes("national", totalBytes(response.Lists))
	return response.Lists, nil
}

func (f *fetcher) acceptNational(ctx context.Context, source peer.ID, lists [][]byte) error {
	err := f.registry.AcceptNationalLists(ctx, lists)
	if code := refusalCode(err); code != "" && code != trust.Equivocation { // a fork is the coordinator's fault
		province, _ := f.net.AdmittedSet().ProvinceOf(source)
		f.reporter.countRefusal(province, err)
		f.net.Blame(source, err)
	}

	if err != nil {
		return fmt.Errorf("accepting national lists from %s: %w", source, err)
	}

	return nil
}

// awaitCondition checks condition after each change of the view, and reports whether it became true
// in time.
func (f *fetcher) awaitCondition(ctx context.Context, timeout time.Duration, condition func() bool) bool {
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
// forks that this cluster is missing.
func (f *fetcher) syncNational(ctx context.Context, source peer.ID, peerSummary *wire.Summary) {
	if f.nationalSequence() == 0 {
		return
	}

	err := f.followNational(
		ctx,
		head.NationalRef{Sequence: peerSummary.NationalSequence, Digest: peerSummary.NationalDigest},
		[]peer.ID{source},
	)
	if err == nil { // a cluster that is behind would accept a rival as its next list
		err = f.fetchRival(ctx, source, peerSummary.Rivals)
	}

	if err != nil {
		f.log.Info("national list not accepted", "peer", source, "number", peerSummary.NationalSequence, "error", err)
	}
}
