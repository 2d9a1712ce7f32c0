package files

import (
	"cmp"
	"context"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A syncJob is one attempt to accept what one source offers for a province. It is also the Source
// of that attempt's parts.
type syncJob struct {
	*provinceSync
	upstream         *upstream
	hasOtherUpstream bool // another source could do the job
	mustYield        bool // the source had a long turn shortly before this job; see turn.go

	startedAt      time.Time // excludes the wait for a slot
	holdsSlot      bool      // see upstream.fetchSlotsCh
	fetchDuration  time.Duration
	isUpstreamSlow bool // the source has exceeded the timeout, or had no free slot in time

	lastStoredState *registry.Province // see storedState

	*manifestEntry
	update registry.Update // the entry's head, with its trust list if the registry is missing it
}

// run accepts the entries in order, and returns the result of the last one that it tries.
func (j *syncJob) run(ctx context.Context, entries []*manifestEntry) error {
	j.startedAt = time.Now()
	err := j.acceptEntries(ctx, entries)
	if j.holdsSlot {
		<-j.upstream.fetchSlotsCh
	}

	return err
}

func (j *syncJob) acceptEntries(ctx context.Context, entries []*manifestEntry) (err error) {
	for _, j.manifestEntry = range entries {
		err = j.acceptEntry(ctx)
		if !j.isUpstreamSlow && ctx.Err() == nil {
			continue // a later entry may succeed even if this one has failed
		}

		if err != nil {
			return err
		}

		if err := ctx.Err(); err != nil {
			return err
		}

		return errSourceSlow
	}

	return err
}

func (j *syncJob) String() string { return j.upstream.source.String() }

// Fetch takes a slot before the first part. A job without parts thus never waits for a long
// download of another province.
func (j *syncJob) Fetch(ctx context.Context, name string) ([]byte, error) {
	if j.isUpstreamSlow {
		return nil, errSourceSlow
	}

	if !j.holdsSlot {
		var slotTimeoutCh <-chan time.Time
		if j.hasOtherUpstream {
			slotTimeoutCh = time.After(minSourceTimeout)
		}

		select {
		case j.upstream.fetchSlotsCh <- struct{}{}:
			j.holdsSlot = true
			j.startedAt = time.Now()
		case <-slotTimeoutCh:
			j.isUpstreamSlow = true
			return nil, errSourceSlow
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	if !j.hasOtherUpstream {
		return j.upstream.source.Fetch(ctx, name)
	}

	return j.fetchWithinTurn(ctx, name)
}

// storedState returns the registry's state of the province, or nil if the province is not in the
// national list. A registry that has stopped shows no provinces; storedState then returns the last
// state that the job has seen.
func (j *syncJob) storedState() *registry.Province {
	j.lastStoredState = cmp.Or(j.cfg.Registry.View().Provinces[j.province], j.lastStoredState)
	return j.lastStoredState
}

// acceptEntry accepts the current manifest entry. An old head is not an error.
func (j *syncJob) acceptEntry(ctx context.Context) error {
	if j.manifestEntry.parseErr != nil {
		return j.manifestEntry.parseErr
	}

	view := j.cfg.Registry.View()
	newHead := j.head
	nationalEntry, storedState, err := view.Member(j.province)
	if err != nil {
		return err
	}

	j.lastStoredState = storedState
	j.update = registry.Update{Province: j.province, Head: newHead.Raw}
	isStored := storedState.Head != nil && storedState.Head.Digest == newHead.Digest
	if storedState.MissingLog != nil && newHead.Epoch < nationalEntry.Epoch {
		return j.stagePinnedLog(ctx, storedState)
	}

	if (storedState.IsLocal && view.Recovery == nil) || newHead.Epoch < nationalEntry.Epoch {
		return nil
	}

	if !isStored {
		if j.update.VerifiedHead, err = newHead.Verify(nationalEntry, nil); err != nil {
			return err
		}
	}

	// A head must not take effect without the proof and the truncated events that come with it.
	proof, err := j.fetchEquivocationProof(ctx, storedState)
	if err != nil {
		return err
	}

	if err := j.importTruncatedEvents(ctx, storedState); err != nil {
		return err
	}

	checkFollows := func() error {
		return newHead.CheckFollows(storedState.Head, nationalEntry, trust.TimeOf(j.cfg.Clock()), view.National.Policy)
	}

	switch {
	case isStored || storedState.Equivocation != nil || precedesConsistently(newHead, storedState.Head):
	case checkFollows() != nil:
		// The registry reports the reason and records any contradiction.
		err = j.cfg.Registry.AcceptUpdate(ctx, j.update)
	default:
		if err = j.acceptHead(ctx, storedState); err != nil {
			break
		}

		j.resetSourceTimeout()
		j.failedPatchCount = 0
		err = j.importTruncatedEvents(ctx, j.storedState()) // The source's earlier report can now be dropped.
	}

	// No head is accepted after the proof.
	if currentHead := j.storedState().Head; proof != nil && currentHead != nil && currentHead.Epoch == newHead.Epoch {
		if proofErr := j.cfg.Registry.AcceptProof(ctx, *proof); proofErr != nil {
			return proofErr
		}
	}

	return err
}

// precedesConsistently reports whether h is an earlier head than storedHead, which may be nil, and
// does not contradict it.
func precedesConsistently(h, storedHead *head.Document) bool {
	if storedHead == nil || h.Epoch != storedHead.Epoch || h.Sequence >= storedHead.Sequence {
		return false
	}

	_, contradicts := head.Contradicts(h, storedHead)
	return !contradicts
}

func (j *syncJob) acceptHead(ctx context.Context, storedState *registry.Province) error {
	if storedState.List == nil || storedState.List.Digest != j.head.TrustList.Digest || storedState.ListKeysRevoked {
		var err error
		if j.update.List, err = j.fetchList(ctx, storedState); err != nil {
			return err
		}
	}

	return j.acceptLog(ctx)
}

// fetchEquivocationProof returns the entry's proof of equivocation, or nil if there is none or the
// registry has one.
func (j *syncJob) fetchEquivocationProof(ctx context.Context, storedState *registry.Province) (*evidence.Proof, error) {
	if len(j.EquivocationProof) == 0 || storedState.Equivocation != nil || storedState.IsLocal {
		return nil, nil
	}

	raw, err := fetchDocument(ctx, j, j.EquivocationProof[0])
	if err != nil {
		return nil, err
	}

	file, err := evidence.Read(raw)
	if err != nil {
		return nil, err
	}

	if len(file.Proofs) != 1 || file.Proofs[0].Province != j.province {
		return nil, trust.Refuse(trust.Malformed, "evidence contains %d proofs, expected exactly one about %s",
			len(file.Proofs), j.province)
	}

	return &file.Proofs[0], nil
}
