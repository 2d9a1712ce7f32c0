package federation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A fetcher downloads national lists, trust lists, leaves and proofs, and passes them to the registry.
type fetcher struct {
	registry Registry
	net      *transport.Transport
	reporter *statusReporter
	log      *slog.Logger

	nationalLockCh      chan struct{} // lock for walking the national chain
	nationalListClaims  claimSet      // national lists from other chains that have already been investigated
	subtreeSlotsCh      chan struct{} // semaphore for the subtrees of all logs that are in flight or buffered
	listQuotas          provinceTable[listQuota]
	isFetchingPinnedLog atomic.Bool
}

// A listQuota limits the trust lists that are fetched for one province.
type listQuota struct {
	byteBucket            admission.TokenBucket
	nextSignatureSearchAt time.Time // earliest time of the next search for a better signed copy
}

var errListQuotaExceeded = errors.New("the province exceeded its quota of trust lists for the last minute")

// listByteRate limits the bytes of one province's trust lists. Every node stores each list forever,
// and the holder of the list keys could sign 128 MiB with every head. The burst lets a province
// publish a list of that size and correct it twice.
var listByteRate = admission.Rate{PerSecond: 1 << 20, Burst: 3 * list.MaxBytes}

// signatureSearchInterval is the minimum time between searches for a better signed copy of a trust
// list.
const signatureSearchInterval = time.Minute

// signatureSearchTimeout bounds one search for a better signed copy of a trust list.
const signatureSearchTimeout = 10 * time.Second

// fetchAndAccept downloads the missing data that a checked head pins, and has the registry accept
// the update. The trust list comes first, because it names the keys that sign the leaves. Any peer
// may supply the data, since the head's digests authenticate it; a source that sends something else
// is recorded as faulty, and the next is tried. Calls for one province must not overlap.
func (f *fetcher) fetchAndAccept(ctx context.Context, cand *headCandidate) headResult {
	if cand.isEvidence {
		return headResultFromErr(
			f.acceptUpdate(
				ctx,
				registry.Update{Province: cand.head.Province, Head: cand.head.Raw, VerifiedHead: cand.verifiedHead},
			),
		)
	}

	entry, state := lookupProvince(f.registry, cand.head.Province)
	if entry == nil {
		return headResultFromErr(
			trust.Refuse(trust.UnknownProvince, "%s is no longer in the national list", cand.head.Province),
		)
	}

	update := registry.Update{Province: entry.Code, Head: cand.head.Raw, VerifiedHead: cand.verifiedHead}
	var err error
	if update.List, err = f.fetchTrustListIfNeeded(ctx, cand, entry, state); err != nil {
		return headResultFromErr(err)
	}

	_, state = lookupProvince(f.registry, cand.head.Province)
	err = f.fetchLeavesAndAccept(ctx, cand, update, firstMissingLeaf(cand.head, entry, state))
	if err != nil && f.hasHead(cand.head) { // another node of the cluster was faster
		return headResult{outcome: wire.OutcomeAlreadyHave}
	}

	return headResultFromErr(err)
}

// hasHead reports whether the view has the head or a later one.
func (f *fetcher) hasHead(doc *head.Document) bool {
	_, state := lookupProvince(f.registry, doc.Province)
	return state != nil && state.Head != nil && (state.Head.Digest == doc.Digest || isOlder(doc, state.Head))
}

// acceptUpdate passes an update to the registry. A follower's view may show it slightly later.
func (f *fetcher) acceptUpdate(ctx context.Context, update registry.Update) error {
	if err := f.registry.AcceptUpdate(ctx, update); err != nil {
		return fmt.Errorf("accepting a head of %s: %w", update.Province, err)
	}

	return nil
}

// firstMissingLeaf returns the index of the first leaf to fetch for doc. Stored leaves remain valid
// within an epoch. A new epoch starts from the log state in the national list.
func firstMissingLeaf(doc *head.Document, entry *national.Province, state *registry.Province) uint64 {
	if state == nil {
		return 0
	}

	start := state.Log.Size
	if state.Head != nil && state.Head.Epoch != doc.Epoch && entry.LogState != nil {
		start = min(start, entry.LogState.Size)
	}

	return min(start, doc.Log.Size)
}

// quotaFor returns the trust list quota of a province. The caller needs no lock, because only one
// fetch runs for a province at a time.
func (f *fetcher) quotaFor(province trust.Province) (quota *listQuota) {
	f.listQuotas.withValue(province, func(q *listQuota) { quota = q })
	return quota
}

// fetchTrustListIfNeeded returns the trust list that the registry needs with cand, or nil if it
// needs none.
func (f *fetcher) fetchTrustListIfNeeded(
	ctx context.Context,
	cand *headCandidate,
	entry *national.Province,
	state *registry.Province,
) (raw []byte, err error) {
	quota := f.quotaFor(entry.Code)
	switch {
	case state == nil || state.List == nil || state.List.Digest != cand.head.TrustList.Digest:
		if quota.byteBucket.IsEmpty(listByteRate, time.Now()) {
			f.reporter.metrics.countRejection(admission.ReasonOverBudget)
			return nil, errListQuotaExceeded
		}

		raw, err = f.fetchTrustList(ctx, cand, entry)
		quota.byteBucket.Charge(listByteRate, float64(len(raw)), time.Now())
	case state.ListKeysRevoked && !time.Now().Before(quota.nextSignatureSearchAt):
		quota.nextSignatureSearchAt = time.Now().Add(signatureSearchInterval)
		raw = f.findBetterSignedList(ctx, cand, entry)
	}

	return raw, err
}

// fetchTrustList returns the envelope of the trust list that cand pins: the attached one, or the
// first valid one from a source. It verifies the list itself in order to identify a lying source.
func (f *fetcher) fetchTrustList(ctx context.Context, cand *headCandidate, entry *national.Province) ([]byte, error) {
	pinnedDigest := cand.head.TrustList.Digest
	if len(cand.push.List) > 0 {
		err := checkTrustList(cand.push.List, pinnedDigest, entry)
		if err == nil {
			return cand.push.List, nil
		}

		f.reporter.blameSource(cand.sender, entry.Code, err)
	}

	fetchErr := &fetchError{dataKind: "trust list", province: entry.Code}
	for _, source := range f.net.FetchSourcesFor(entry.Code, cand.sender) {
		raw, err := f.fetchTrustListFrom(ctx, source, entry, pinnedDigest)
		if err == nil {
			return raw, nil
		}

		f.reporter.blameSource(source, entry.Code, err)
		fetchErr.lastErr = err
		fetchErr.sourceCount++
		if ctx.Err() != nil {
			break
		}
	}

	return nil, fetchErr
}

func (f *fetcher) fetchTrustListFrom(
	ctx context.Context,
	source peer.ID,
	entry *national.Province,
	digest trust.Digest,
) ([]byte, error) {
	var response wire.ListResponse
	err := f.net.Request(
		ctx,
		source,
		wire.ListProtocol,
		&wire.ListRequest{Province: entry.Code, Digest: digest},
		&response,
	)
	if err != nil {
		return nil, err
	}

	if len(response.List) == 0 {
		return nil, fmt.Errorf("asking %s for a trust list: %w", source, ErrNotHeld)
	}

	f.reporter.countFetchedBytes("list", len(response.List))
	return response.List, checkTrustList(response.List, digest, entry)
}

// findBetterSignedList looks for a copy of the stored trust list that is signed by keys that are
// still listed, because a relay may have omitted signatures. It returns nil if there is none. No
// peer is blamed for that, and the head is still accepted.
func (f *fetcher) findBetterSignedList(ctx context.Context, cand *headCandidate, entry *national.Province) []byte {
	// The search delays the province's next head, which may bring a new trust list.
	ctx, cancel := context.WithTimeout(ctx, signatureSearchTimeout)
	defer cancel()

	for _, source := range f.net.FetchSourcesFor(entry.Code, cand.sender) {
		if raw, err := f.fetchTrustListFrom(ctx, source, entry, cand.head.TrustList.Digest); err == nil {
			return raw
		}
	}

	return nil
}

func checkTrustList(raw []byte, expectedDigest trust.Digest, entry *national.Province) error {
	doc, err := list.Read(raw)
	if err != nil {
		return err
	}

	if doc.Digest != expectedDigest {
		return trust.Refuse(trust.DigestMismatch, "digest mismatch: received trust list %s of %s, expected %s",
			doc.Digest.Short(), entry.Code, expectedDigest.Short())
	}

	return doc.CheckSigned(entry)
}

// A fetchError reports that no source had the data that a head pins. It deliberately does not wrap
// lastErr: a faulty source is not a reason to refuse the head, because another source may supply
// the data later.
type fetchError struct {
	dataKind    string
	province    trust.Province
	lastErr     error
	sourceCount int
}

func (e *fetchError) Error() string {
	if e.lastErr == nil {
		return fmt.Sprintf("fetching the %s of %s: no peer to ask", e.dataKind, e.province)
	}

	return fmt.Sprintf(
		"fetching the %s of %s: tried %d sources, last error: %v",
		e.dataKind,
		e.province,
		e.sourceCount,
		e.lastErr,
	)
}

// fetchLeavesAndAccept completes the update with the leaves from index start onwards and has the
// registry accept it. It tries the attached leaves first.
func (f *fetcher) fetchLeavesAndAccept(
	ctx context.Context,
	cand *headCandidate,
	update registry.Update,
	start uint64,
) error {
	size := cand.head.Log.Size
	update.FirstLeafIndex = start
	if start == size {
		return f.acceptUpdate(ctx, update)
	}

	if leaves := attachedLeaves(cand, start); leaves != nil {
		fullUpdate := update
		fullUpdate.Leaves = leaves
		err := f.acceptUpdate(ctx, fullUpdate)
		if err == nil || !isCausedByLeaves(err) {
			return err
		}

		f.reporter.blameSource(cand.sender, update.Province, err)
	}

	entry, state := lookupProvince(f.registry, update.Province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is no longer in the national list", update.Province)
	}

	baseLog := logToExtend(state, start)
	err := f.catchUp(ctx, cand, update, baseLog, f.net.FetchSourcesFor(entry.Code, cand.sender))
	if baseLog.Size > start && (errors.Is(err, errLogDiverged) || refusalCode(err) == trust.RootMismatch) {
		// The fetched leaves match the pinned root, so the staged ones are at fault.
		f.log.Warn("dropping staged leaves that do not belong to the pinned log",
			"province", update.Province, "leaves", baseLog.Size)
		if err := f.registry.StageLeaves(ctx, update); err != nil {
			return wrapStagingError(update.Province, err)
		}

		err = f.catchUp(ctx, cand, update, state.Log, f.net.FetchSourcesFor(entry.Code, cand.sender))
	}

	return err
}

// logToExtend returns the log that is to be continued at index start, including any staged leaves.
// Its root is zero if unknown.
func logToExtend(state *registry.Province, start uint64) registry.LogInfo {
	switch {
	case state == nil || state.Log.Size != start:
		return registry.LogInfo{Size: start}
	case state.StagedLog.Size > start:
		return state.StagedLog
	}

	return state.Log
}

// catchUp fetches the leaves between storedLog and the pinned log, and has the update accepted.
func (f *fetcher) catchUp(
	ctx context.Context,
	cand *headCandidate,
	update registry.Update,
	storedLog registry.LogInfo,
	sources []peer.ID,
) error {
	pinnedLog := cand.head.Log
	if storedLog.Size >= pinnedLog.Size { // everything is staged
		update.FirstLeafIndex = pinnedLog.Size
		return f.acceptUpdate(ctx, update)
	}

	job := &catchUpJob{fetcher: f, update: update, pinnedLog: pinnedLog, storedLog: storedLog}
	finalUpdate, err := job.run(ctx, sources)
	if err != nil {
		return err
	}

	return f.acceptUpdate(ctx, finalUpdate)
}

// attachedLeaves returns the attached leaves from index start onwards, or nil unless they reach the
// head's log size.
func attachedLeaves(cand *headCandidate, start uint64) [][]byte {
	push := cand.push
	if len(push.Leaves) == 0 || push.From > start || push.From+uint64(len(push.Leaves)) != cand.head.Log.Size {
		return nil
	}

	return push.Leaves[start-push.From:]
}

// isCausedByLeaves reports whether the registry might accept the update with different leaves. The
// head itself has passed all checks.
func isCausedByLeaves(err error) bool {
	return slices.Contains([]trust.RefusalCode{
		trust.RootMismatch, trust.Malformed, trust.BadSignature, trust.UnknownKey, trust.TooLarge,
		trust.Incomplete, trust.ForeignProvince, trust.DigestMismatch, trust.Contradiction, trust.WrongNumber,
		trust.FromFuture, trust.UnsupportedVersion,
	}, refusalCode(err))
}
