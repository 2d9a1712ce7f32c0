package federation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A fetcher downloads national lists, trust lists, leaves and proofs, and passes them to the registry.
type fetcher struct {
	registry Registry
	net      *transport.Transport
	reporter *statusReporter
	log      *slog.Logger

	nationalLockCh      chan struct{} // lock for walking the national chain
	patchApplier        *listpatch.Applier
	nationalListClaims  claimSet // national lists from other chains that have already been investigated
	listQuotas          provinceTable[listQuota]
	relayRequests       provinceTable[context.CancelCauseFunc] // cancels the latest request to a relay
	relayBudgets        provinceTable[relayBudgets]            // by origin
	isFetchingPinnedLog atomic.Bool
}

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
	hasAnyHead := state != nil && state.Head != nil
	return hasAnyHead && (state.Head.Digest == doc.Digest || isOlder(doc, state.Head))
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
	startsNewEpoch := state.Head != nil && state.Head.Epoch != doc.Epoch
	if startsNewEpoch && entry.LogState != nil {
		start = min(start, entry.LogState.Size)
	}

	return min(start, doc.Log.Size)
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
		if err == nil {
			return nil
		}

		if !isCausedByLeaves(err) {
			return err
		}

		f.reporter.blameSource(cand.sender, update.Province, err)
	}

	entry, state := lookupProvince(f.registry, update.Province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is no longer in the national list", update.Province)
	}

	baseLog := logToExtend(state, start)
	err := f.catchUp(ctx, cand, update, baseLog)
	isDifferentLog := errors.Is(err, errLogDiverged) || refusalCode(err) == trust.RootMismatch
	if hasStagedLeaves := baseLog.Size > start; hasStagedLeaves && isDifferentLog {
		// The fetched leaves match the pinned root, so the staged ones are at fault.
		f.log.Warn("dropping staged leaves that do not belong to the pinned log",
			"province", update.Province, "leaves", baseLog.Size)
		if err := f.registry.StageLeaves(ctx, update); err != nil {
			return wrapStagingError(update.Province, err)
		}

		err = f.catchUp(ctx, cand, update, state.Log)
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
) error {
	pinnedLog := cand.head.Log
	if storedLog.Size >= pinnedLog.Size { // everything is staged
		update.FirstLeafIndex = pinnedLog.Size
		return f.acceptUpdate(ctx, update)
	}

	job := &catchUpJob{fetcher: f, update: update, pinnedLog: pinnedLog, storedLog: storedLog}
	finalUpdate, err := job.run(ctx, cand.sender)
	if err != nil {
		return err
	}

	return f.acceptUpdate(ctx, finalUpdate)
}

// attachedLeaves returns the attached leaves from index start onwards, or nil unless they reach the
// head's log size.
func attachedLeaves(cand *headCandidate, start uint64) [][]byte {
	push := cand.push
	coversMissingLeaves := push.From <= start && push.From+uint64(len(push.Leaves)) == cand.head.Log.Size
	if len(push.Leaves) == 0 || !coversMissingLeaves {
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
