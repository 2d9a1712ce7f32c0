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
	*province
	from           *upstream
	hasAlternative bool // another source could do the job

	began    time.Time // without the wait for a slot
	fetching bool      // it has one of upstream.slots
	waited   time.Duration
	slow     bool // the source has exceeded the timeout, or had no free slot in time

	seen *registry.Province // see held

	*step
	update registry.Update // the head of step, with its list if the registry lacks it
}

func (j *job) run(ctx context.Context, steps []*step) (err error) {
	j.began = time.Now()
	for _, j.step = range steps {
		err = j.accept(ctx)
		if j.slow || ctx.Err() != nil {
			if err == nil {
				err = ctx.Err()
			}

			if err == nil {
				err = errSlow
			}

			break
		}
	}

	if j.fetching {
		<-j.from.slots
	}

	return err
}

func (j *job) String() string { return j.from.source.String() }

// Fetch takes a slot before the first part. A job without parts thus never waits for a long
// download of another province.
func (j *job) Fetch(ctx context.Context, name string) ([]byte, error) {
	if j.slow {
		return nil, errSlow
	}

	if !j.fetching {
		var turnOver <-chan time.Time
		if j.hasAlternative {
			turnOver = time.After(minTimeout)
		}

		select {
		case j.from.slots <- struct{}{}:
			j.fetching = true
			j.began = time.Now()
		case <-turnOver:
			j.slow = true
			return nil, errSlow
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	if !j.hasAlternative {
		return j.from.source.Fetch(ctx, name)
	}

	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, j.timeout-j.waited, errSlow)
	defer cancel()

	raw, err := j.from.source.Fetch(ctx, name)
	j.waited += time.Since(began)
	if err != nil && errors.Is(context.Cause(ctx), errSlow) {
		j.slow = true
	}

	return raw, err
}

// held returns the registry's state of the province, or nil if the national list lacks it. A registry
// that has stopped shows no province; held then returns the last state that the job has seen.
func (j *job) held() *registry.Province {
	j.seen = cmp.Or(j.cfg.Registry.View().Provinces[j.code], j.seen)
	return j.seen
}

// accept accepts the current step. An old head is no error.
func (j *job) accept(ctx context.Context) error {
	if j.step.err != nil {
		return j.step.err
	}

	view := j.cfg.Registry.View()
	h := j.head
	entry, held, err := view.Member(j.code)
	if err != nil {
		return err
	}

	j.seen = held
	j.update = registry.Update{Province: j.code, Head: h.Raw}
	isHeld := held.Head != nil && held.Head.Digest == h.Digest
	if held.MissingLog != nil && h.Epoch < entry.Epoch {
		return j.stagePinned(ctx, held)
	}

	if (held.IsLocal && view.Recovery == nil) || h.Epoch < entry.Epoch {
		return nil
	}

	if !isHeld {
		if j.update.VerifiedHead, err = h.Verify(entry, nil); err != nil {
			return err
		}
	}

	// A head must not count without the proof and the truncated events that come with it.
	proof, err := j.fetchProof(ctx, held)
	if err != nil {
		return err
	}

	if err := j.importTruncated(ctx, held); err != nil {
		return err
	}

	switch {
	case isHeld || held.Equivocation != nil || precedes(h, held.Head):
	case h.CheckFollows(held.Head, entry, trust.TimeOf(j.cfg.Clock()), view.National.Policy) != nil:
		err = j.cfg.Registry.AcceptUpdate(ctx, j.update) // it gives the reason, and records a contradiction
	default:
		if err = j.acceptHead(ctx, held); err == nil {
			j.resetTimeout()
			err = j.importTruncated(ctx, j.held()) // the source's earlier report can go now
		}
	}

	if now := j.held().Head; proof != nil && now != nil && now.Epoch == h.Epoch { // no head is accepted after the proof
		if proofErr := j.cfg.Registry.AcceptProof(ctx, *proof); proofErr != nil {
			return proofErr
		}
	}

	return err
}

// precedes reports whether h is an earlier head than held, which may be nil, and does not
// contradict it.
func precedes(h, held *head.Document) bool {
	if held == nil || h.Epoch != held.Epoch || h.Sequence >= held.Sequence {
		return false
	}

	_, contradicts := head.Contradicts(h, held)
	return !contradicts
}

func (j *job) acceptHead(ctx context.Context, held *registry.Province) (err error) {
	if held.List == nil || held.List.Digest != j.head.TrustList.Digest || held.ListKeysRevoked {
		if j.update.List, err = fetchDocument(ctx, j, j.TrustList); err != nil {
			return err
		}
	}

	return j.acceptLog(ctx)
}

// fetchProof returns the step's proof of equivocation, or nil if there is none or the registry has one.
func (j *job) fetchProof(ctx context.Context, held *registry.Province) (*evidence.Proof, error) {
	if len(j.EquivocationProof) == 0 || held.Equivocation != nil || held.IsLocal {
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

	if len(file.Proofs) != 1 || file.Proofs[0].Province != j.code {
		return nil, trust.Refuse(trust.Malformed, "evidence of %d proofs, want one about %s", len(file.Proofs), j.code)
	}

	return &file.Proofs[0], nil
}
