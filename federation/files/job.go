package files

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A job is one attempt to accept what one source offers for a province. It is also the Source of
// that attempt's parts.
type job struct {
	*provinceSync
	upstream       *upstream
	hasAlternative bool // another source could do the job

	startedAt     time.Time // excludes the wait for a slot
	holdsSlot     bool      // see upstream.slots
	fetchDuration time.Duration
	isSlow        bool // the source has exceeded the timeout, or had no free slot in time

	lastStoredState *registry.Province // see storedState

	*step
	update registry.Update // the step's head, with its trust list if the registry is missing it
}

func (j *job) run(ctx context.Context, steps []*step) (err error) {
	j.startedAt = time.Now()
	for _, j.step = range steps {
		err = j.acceptStep(ctx)
		if j.isSlow || ctx.Err() != nil {
			if err == nil {
				err = ctx.Err()
			}

			if err == nil {
				err = errSourceSlow
			}

			break
		}
	}

	if j.holdsSlot {
		<-j.upstream.slots
	}

	return err
}

func (j *job) String() string { return j.upstream.source.String() }

// Fetch takes a slot before the first part. A job without parts thus never waits for a long
// download of another province.
func (j *job) Fetch(ctx context.Context, name string) ([]byte, error) {
	if j.isSlow {
		return nil, errSourceSlow
	}

	if !j.holdsSlot {
		var slotTimeout <-chan time.Time
		if j.hasAlternative {
			slotTimeout = time.After(minSourceTimeout)
		}

		select {
		case j.upstream.slots <- struct{}{}:
			j.holdsSlot = true
			j.startedAt = time.Now()
		case <-slotTimeout:
			j.isSlow = true
			return nil, errSourceSlow
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	if !j.hasAlternative {
		return j.upstream.source.Fetch(ctx, name)
	}

	startedAt := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, j.timeout-j.fetchDuration, errSourceSlow)
	defer cancel()

	raw, err := j.upstream.source.Fetch(ctx, name)
	j.fetchDuration += time.Since(startedAt)
	if err != nil && errors.Is(context.Cause(ctx), errSourceSlow) {
		j.isSlow = true
	}

	return raw, err
}

// storedState returns the registry's state of the province, or nil if the province is not in the
// national list. A registry that has stopped shows no provinces; storedState then returns the last
// state that the job has seen.
func (j *job) storedState() *registry.Province {
	j.lastStoredState = cmp.Or(j.cfg.Registry.View().Provinces[j.province], j.lastStoredState)
	return j.lastStoredState
}

// acceptStep accepts the current step. An old head is not an error.
func (j *job) acceptStep(ctx context.Context) error {
	if j.step.openErr != nil {
		return j.step.openErr
	}

	view := j.cfg.Registry.View()
	newHead := j.head
	entry, storedState, err := view.Member(j.province)
	if err != nil {
		return err
	}

	j.lastStoredState = storedState
	j.update = registry.Update{Province: j.province, Head: newHead.Raw}
	isStored := storedState.Head != nil && storedState.Head.Digest == newHead.Digest
	if storedState.MissingLog != nil && newHead.Epoch < entry.Epoch {
		return j.stagePinnedLog(ctx, storedState)
	}

	if (storedState.IsLocal && view.Recovery == nil) || newHead.Epoch < entry.Epoch {
		return nil
	}

	if !isStored {
		if j.update.VerifiedHead, err = newHead.Verify(entry, nil); err != nil {
			return err
		}
	}

	// A head must not take effect without the proof and the truncated events that come with it.
	proof, err := j.fetchProof(ctx, storedState)
	if err != nil {
		return err
	}

	if err := j.importTruncated(ctx, storedState); err != nil {
		return err
	}

	switch {
	case isStored || storedState.Equivocation != nil || precedes(newHead, storedState.Head):
	case newHead.CheckFollows(storedState.Head, entry, trust.TimeOf(j.cfg.Clock()), view.National.Policy) != nil:
		// The registry reports the reason and records any contradiction.
		err = j.cfg.Registry.AcceptUpdate(ctx, j.update)
	default:
		if err = j.acceptHead(ctx, storedState); err == nil {
			j.resetTimeout()
			err = j.importTruncated(ctx, j.storedState()) // The source's earlier report can now be dropped.
		}
	}

	// No head is accepted after the proof.
	if currentHead := j.storedState().Head; proof != nil && currentHead != nil && currentHead.Epoch == newHead.Epoch {
		if proofErr := j.cfg.Registry.AcceptProof(ctx, *proof); proofErr != nil {
			return proofErr
		}
	}

	return err
}

// precedes reports whether h is an earlier head than storedHead, which may be nil, and does not
// contradict it.
func precedes(h, storedHead *head.Document) bool {
	if storedHead == nil || h.Epoch != storedHead.Epoch || h.Sequence >= storedHead.Sequence {
		return false
	}

	_, contradicts := head.Contradicts(h, storedHead)
	return !contradicts
}

func (j *job) acceptHead(ctx context.Context, storedState *registry.Province) (err error) {
	if storedState.List == nil || storedState.List.Digest != j.head.TrustList.Digest || storedState.ListKeysRevoked {
		if j.update.List, err = fetchDocument(ctx, j, j.TrustList); err != nil {
			return err
		}
	}

	return j.acceptLog(ctx)
}

// fetchProof returns the step's proof of equivocation, or nil if there is none or the registry has one.
func (j *job) fetchProof(ctx context.Context, storedState *registry.Province) (*evidence.Proof, error) {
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
		return nil, trust.Refuse(
			trust.Malformed,
			"evidence contains %d proofs, expected exactly one about %s",
			len(file.Proofs),
			j.province,
		)
	}

	return &file.Proofs[0], nil
}
