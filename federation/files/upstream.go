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
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// deltaPause is the pause after each delta, so that a source with an endless supply of deltas
	// cannot occupy a CPU core.
	deltaPause = 10 * time.Millisecond
	// quietPeriod is how long a source must have delivered no delta before a pointer to an earlier
	// base is followed. A gate may repeat an old pointer, but the base in use may also be forged.
	quietPeriod = 3 * time.Second
	// maxDeltasPerSync bounds the deltas that SyncOnce reads from a source.
	maxDeltasPerSync = 100_000
)

// An upstream reads the bases and deltas of one source, and turns them into offers.
type upstream struct {
	*Follower
	source                Source
	fetchSlotsCh          chan struct{} // semaphore for the provinces that fetch parts from this source
	truncationReportBytes atomic.Int64  // total size of the source's truncation reports for all provinces

	// Owned by the goroutine that reads the source.
	lastManifest         *mirrorfile.Manifest // nil before the first base
	lastManifestAt       time.Time
	lastPointer          mirrorfile.Pointer        // points to the base that was read last
	pendingNationalChain *mirrorfile.NationalChain // nil once it is accepted

	// Guarded by Follower.mu.
	offers                 map[trust.Province]*provinceOffer
	readRetry              retryState // for reading the pointer, bases and deltas
	nationalRetry          retryState // for accepting the national lists
	lastLongTurnAt         time.Time  // see turn.go
	lastContactAt          time.Time
	notFresh               bool      // as reported by the source at lastContactAt
	remoteTime, observedAt time.Time // see UpstreamStatus
}

// follow reads the source until ctx is done. It calls onOffers after each manifest.
func (u *upstream) follow(ctx context.Context, onOffers func()) {
	for wait := time.Duration(0); delay.Sleep(ctx, wait) == nil; {
		startedAt := time.Now()
		hasAdvanced, err := u.processNextManifest(ctx)
		onOffers()
		wait = max(minRetryDelay-time.Since(startedAt), 0)
		switch { // no pause if the source has already waited
		case hasAdvanced && !u.lastManifest.IsBase:
			wait = deltaPause
		case err != nil:
			wait = u.readRetry.lastDelay // only this goroutine writes it
		}
	}
}

// syncOnce reads the source to its end and tries every offer.
func (u *upstream) syncOnce(ctx context.Context) error {
	u.lastManifest = nil
	u.nationalRetry.nextAttemptAt = time.Time{}
	_, isLive := u.source.(liveSource)
	for n := range maxDeltasPerSync {
		hasAdvanced, err := u.processNextManifest(ctx)
		if err != nil && n == 0 {
			return err
		}

		u.tryPendingOffers(ctx)
		if !hasAdvanced || isLive {
			break
		}
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	errs := []error{ctx.Err(), u.readRetry.err, u.nationalRetry.err}
	for _, province := range slices.Sorted(maps.Keys(u.offers)) {
		errs = append(errs, u.offers[province].err)
	}

	return errors.Join(errs...)
}

// processNextManifest reads the next delta or, failing that, a useful base, and turns it into
// offers. It reports whether it found a manifest.
func (u *upstream) processNextManifest(ctx context.Context) (hasAdvanced bool, err error) {
	manifest, err := u.fetchNextManifest(ctx)
	if manifest != nil {
		u.lastManifest = manifest
		u.lastManifestAt = time.Now()
		u.pendingNationalChain = cmp.Or(manifest.National, u.pendingNationalChain)
	}

	if u.pendingNationalChain != nil && !time.Now().Before(u.nationalRetry.nextAttemptAt) {
		u.tryAcceptPendingChain(ctx)
	}

	if ctx.Err() != nil {
		u.lastManifest = nil // the manifest's offers are lost
		return false, ctx.Err()
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if manifest != nil {
		err = u.addOffers(manifest)
	}

	u.recordReadResult(manifest != nil, err)
	return manifest != nil, err
}

func (u *upstream) fetchNextManifest(ctx context.Context) (*mirrorfile.Manifest, error) {
	var corruptionErr error
	if u.lastManifest != nil {
		m, err := fetchManifest(ctx, u.source, mirrorfile.DeltaName(u.lastManifest.Series, u.lastManifest.Number+1))
		if errors.Is(err, ErrNoNewDelta) && !u.isFailing() {
			return nil, nil // the publisher has nothing newer, so the pointer cannot help
		} else if errors.Is(err, errCorrupt) {
			corruptionErr = err
		} else if !errors.Is(err, ErrMissing) {
			return m, err
		}
	}

	pointer, err := fetchAndParse(ctx, u.source, mirrorfile.PointerName, mirrorfile.ReadPointer)
	if err != nil {
		return nil, err
	}

	if !u.shouldReadBase(pointer) {
		return nil, corruptionErr
	}

	m, err := fetchManifest(ctx, u.source, mirrorfile.BaseName(pointer.Series, pointer.BaseNumber))
	if err != nil {
		return m, err
	}

	u.lastPointer = *pointer
	return m, nil
}

// shouldReadBase reports whether to read a base when the next delta is not there.
func (u *upstream) shouldReadBase(pointer *mirrorfile.Pointer) bool {
	switch {
	case u.lastManifest == nil:
		return true
	case pointer.Series == u.lastPointer.Series && pointer.BaseNumber == u.lastPointer.BaseNumber:
		return false
	case time.Since(u.lastManifestAt) > quietPeriod:
		return true
	case pointer.Series != u.lastManifest.Series:
		return pointer.WrittenAt >= u.lastManifest.WrittenAt
	case pointer.BaseNumber > u.lastManifest.Number:
		return true
	}

	// A later base may name parts that have arrived.
	return pointer.BaseNumber > u.lastPointer.BaseNumber && u.isFailing()
}

func (u *upstream) isFailing() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.worstFailure() != nil
}

// addOffers passes the entries of manifest to their provinces. The caller holds mu.
func (u *upstream) addOffers(manifest *mirrorfile.Manifest) error {
	if manifest.IsBase { // a base replaces all earlier offers
		for _, o := range u.offers {
			o.pendingEntries = nil
			o.baseGeneration++
			if !slices.ContainsFunc(
				manifest.Provinces,
				func(p mirrorfile.Province) bool { return p.Code == o.province },
			) {
				u.removeOffer(o)
			}
		}
	}

	for _, entry := range manifest.Provinces {
		o := u.offers[entry.Code]
		if o == nil {
			if len(u.offers) == national.MaxProvinces {
				return fmt.Errorf("reading %s: the source offers more than %d provinces",
					manifest.FileName(), national.MaxProvinces)
			}

			o = &provinceOffer{upstream: u, provinceSync: u.provinceSyncFor(entry.Code)}
			u.offers[entry.Code] = o
			o.offers = append(o.offers, o)
		}

		o.addEntry(newManifestEntry(entry))
	}

	return nil
}

// removeOffer forgets an offer. The caller holds mu.
func (u *upstream) removeOffer(o *provinceOffer) {
	delete(u.offers, o.province)
	o.offers = slices.DeleteFunc(o.offers, func(other *provinceOffer) bool { return other == o })
	if len(o.offers) == 0 && !o.hasWorker {
		delete(u.syncsByProvince, o.province)
	}
}

// recordReadResult records the result of one attempt to read the source. The caller holds mu.
func (u *upstream) recordReadResult(hasAdvanced bool, err error) {
	now := u.cfg.Clock()
	var info publisherInfo
	live, isLive := u.source.(liveSource)
	if isLive {
		info = live.lastPublisherInfo()
	}

	if hasAdvanced || (isLive && err == nil) {
		// An old file in a directory does not show that its source is running.
		u.lastContactAt = now
		u.notFresh = info.notFresh
	}

	if err != nil {
		if u.readRetry.recordFailure(err, time.Now(), now) {
			u.cfg.Logger.Warn("cannot read from an upstream", "upstream", u.source.String(), "error", err)
		}

		u.updateSyncStatus()
		return
	}

	if u.readRetry.err != nil {
		u.cfg.Logger.Info("an upstream can be read again", "upstream", u.source.String())
	}

	u.readRetry = (retryState{})
	if !info.remoteTime.IsZero() {
		u.remoteTime = info.remoteTime.Round(0)
		u.observedAt = now
	}

	u.updateSyncStatus()
}

func (u *upstream) tryAcceptPendingChain(ctx context.Context) {
	startedAt := time.Now()
	err := u.acceptNationalChain(ctx, u.pendingNationalChain)
	u.mu.Lock()
	defer u.mu.Unlock()

	if err == nil {
		u.pendingNationalChain = nil
		u.nationalRetry = retryState{}
	} else if ctx.Err() == nil && u.nationalRetry.recordFailure(err, startedAt, u.cfg.Clock()) {
		u.cfg.Logger.Warn("cannot accept the national lists of an upstream",
			"upstream", u.source.String(), "error", err)
	}
}

// acceptNationalChain accepts the lists that the registry is missing, and the proofs of forks.
func (u *upstream) acceptNationalChain(ctx context.Context, chain *mirrorfile.NationalChain) error {
	firstMissing, err := u.firstMissingList(chain)
	if err != nil {
		return err
	}

	for i := firstMissing; i < len(chain.Lists); i++ {
		if err := u.acceptNationalList(ctx, chain.Lists[i]); err != nil {
			return fmt.Errorf("accepting national list %d: %w", chain.FirstSequence+uint64(i), err)
		}
	}

	// Rivals come last, because a registry that is behind would accept a rival as its next list.
	for _, rival := range chain.ConflictingLists {
		if err := u.acceptNationalList(ctx, rival); err != nil && refusalCode(err) != trust.Equivocation {
			return fmt.Errorf("accepting the proof of a fork of the national list: %w", err)
		}
	}

	return nil
}

func (u *upstream) acceptNationalList(ctx context.Context, digest trust.Digest) error {
	raw, err := fetchDocument(ctx, u.source, digest)
	if err != nil {
		return err
	}

	return u.cfg.Registry.AcceptNationalLists(ctx, [][]byte{raw})
}

// firstMissingList returns the index of the first list in chain that the registry is missing. If
// the chains have forked, that list proves the fork.
func (u *upstream) firstMissingList(chain *mirrorfile.NationalChain) (int, error) {
	currentList := u.cfg.Registry.View().National
	if currentList == nil {
		if i := slices.Index(chain.PayloadDigests, u.cfg.PinnedNationalDigest); i >= 0 {
			return i, nil
		}

		return 0, trust.Refuse(
			trust.NotPinned,
			"none of the upstream's national lists %d to %d has digest %s: the upstream belongs to a different federation, "+
				"or it started after that list",
			chain.FirstSequence,
			chain.FirstSequence+uint64(len(chain.Lists))-1,
			u.cfg.PinnedNationalDigest,
		)
	}

	i := int(min(uint64(len(chain.Lists)), max(currentList.Sequence+1, chain.FirstSequence)-chain.FirstSequence))
	for ; i > 0; i-- {
		sequence := chain.FirstSequence + uint64(i-1)
		_, localList, err := readStoredNationalList(u.cfg.Registry, sequence)
		if err != nil {
			return 0, err
		}

		// Stop if the local chain starts later, or if both chains agree up to here.
		if localList.Sequence != sequence || localList.Digest == chain.PayloadDigests[i-1] {
			break
		}
	}

	return i, nil
}
