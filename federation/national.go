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
func (f *fetcher) syncNationalForHead(ctx context.Context, cand *headCandidate) error {
	ref := cand.head.NationalList
	if f.hasNationalList(ref) {
		return nil
	}

	sources := []peer.ID{cand.sender}
	if entry, _ := lookupProvince(f.registry, cand.head.Province); entry != nil && cand.verify(entry) == nil {
		sources = f.net.FetchSourcesFor(entry.Code, cand.sender)
	}

	return f.reconcileNationalChain(ctx, ref, sources)
}

// reconcileNationalChain accepts the national lists up to ref. If ref is still not in the chain
// after that, it asks the sources for the proof of a fork.
func (f *fetcher) reconcileNationalChain(ctx context.Context, ref head.NationalRef, sources []peer.ID) (err error) {
	sources = sources[:min(len(sources), maxNationalSources)]
	if ref.Sequence > f.nationalSequence() {
		err = f.extendNationalChain(ctx, ref.Sequence, sources)
	}

	// Any other refusal may mean that the sources follow a different chain.
	if err != nil && (refusalCode(err) == "" || refusalCode(err) == trust.Equivocation) {
		return err
	}

	if f.hasNationalList(ref) {
		return err // there is no fork to find
	}

	for _, source := range sources {
		forkErr := f.nationalListClaims.checkOnce(source, ref.Digest, func() error {
			return f.findNationalFork(ctx, source, min(ref.Sequence, f.nationalSequence()))
		})
		if refusalCode(forkErr) == trust.Equivocation {
			return forkErr
		}

		if err == nil { // keep the first error
			err = forkErr
		}
	}

	return err
}

// extendNationalChain fetches and accepts the lists up to targetSequence from the first sources
// that have them.
func (f *fetcher) extendNationalChain(ctx context.Context, targetSequence uint64, sources []peer.ID) error {
	defer f.lockNationalChain(ctx)()

	var lastErr error
	for _, source := range sources {
		lastErr = f.extendNationalChainFrom(ctx, targetSequence, source)
		if lastErr == nil {
			return nil
		}

		if ctx.Err() != nil {
			break
		}
	}

	return lastErr
}

// lockNationalChain waits until no other national lists are being received, for at most
// nationalLockTimeout.
func (f *fetcher) lockNationalChain(ctx context.Context) (unlock func()) {
	select {
	case f.nationalLockCh <- struct{}{}:
		return func() { <-f.nationalLockCh }
	case <-time.After(nationalLockTimeout):
	case <-ctx.Done():
	}

	return func() {}
}

// extendNationalChainFrom walks the chain with one source. It fails if a round makes no progress.
func (f *fetcher) extendNationalChainFrom(ctx context.Context, targetSequence uint64, source peer.ID) error {
	for {
		currentSequence := f.nationalSequence()
		if currentSequence >= targetSequence {
			return nil
		}

		request := wire.NationalRequest{From: currentSequence + 1}
		if err := f.fetchAndAcceptNationalLists(ctx, source, request); err != nil {
			return err
		}

		if err := f.awaitNationalSequence(ctx, source, currentSequence+1); err != nil {
			return err
		}
	}
}

// awaitNationalSequence waits until this node has applied the national list numbered
// targetSequence.
func (f *fetcher) awaitNationalSequence(ctx context.Context, source peer.ID, targetSequence uint64) error {
	if !f.awaitCondition(ctx, applyTimeout, func() bool { return f.nationalSequence() >= targetSequence }) {
		return fmt.Errorf("accepting the national list from %s: list %d is still in force",
			source, f.nationalSequence())
	}

	return nil
}

// fetchAndAcceptNationalLists requests national lists and passes them to the registry.
func (f *fetcher) fetchAndAcceptNationalLists(ctx context.Context, source peer.ID, request wire.NationalRequest) error {
	lists, err := f.requestNationalLists(ctx, source, request)
	if err != nil {
		return err
	}

	return f.acceptNationalLists(ctx, source, lists)
}

// requestNationalLists returns at least one unverified list.
func (f *fetcher) requestNationalLists(
	ctx context.Context,
	source peer.ID,
	request wire.NationalRequest,
) ([][]byte, error) {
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

func (f *fetcher) acceptNationalLists(ctx context.Context, source peer.ID, lists [][]byte) error {
	err := f.registry.AcceptNationalLists(ctx, lists)
	if code := refusalCode(err); code != "" && code != trust.Equivocation { // a fork is the coordinator's fault
		province, _ := f.net.AdmittedSet().ProvinceOf(source)
		f.reporter.countRefusal(province, err)
		f.net.BlamePeer(source, err)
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
		changedCh := f.registry.Changed()
		if condition() {
			return true
		}

		select {
		case <-changedCh:
		case <-ctx.Done():
			return false
		}
	}
}

// syncNationalForSummary follows the national list in a peer's summary, and fetches one of the
// proofs of forks that this cluster is missing.
func (f *fetcher) syncNationalForSummary(ctx context.Context, source peer.ID, peerSummary *wire.Summary) {
	if f.nationalSequence() == 0 {
		return
	}

	if err := f.followSummary(ctx, source, peerSummary); err != nil {
		f.log.Info("national list not accepted", "peer", source, "number", peerSummary.NationalSequence, "error", err)
	}
}

func (f *fetcher) followSummary(ctx context.Context, source peer.ID, peerSummary *wire.Summary) error {
	ref := head.NationalRef{Sequence: peerSummary.NationalSequence, Digest: peerSummary.NationalDigest}
	if err := f.reconcileNationalChain(ctx, ref, []peer.ID{source}); err != nil {
		return err // a cluster that is behind would accept a rival as its next list
	}

	return f.fetchRivalList(ctx, source, peerSummary.Rivals)
}
