package federation

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A headCandidate is a received head on its way to acceptance. Its attached data is untrusted.
type headCandidate struct {
	head         *head.Document
	verifiedHead *head.Verified // the checks that head has passed, or nil if none
	sender       peer.ID
	push         wire.Push
	// isEvidence is set if the head proves that its province equivocated or that this cluster lost
	// one of its own heads. The registry then receives the head alone.
	isEvidence bool

	done chan struct{} // closed once headResult is set
	headResult
}

// A headResult is the outcome for a candidate. If outcome is OutcomeRefused, err wraps a
// *trust.Refusal.
type headResult struct {
	outcome wire.Outcome
	err     error
}

func (c *headCandidate) verify(entry *national.Province) (err error) {
	c.verifiedHead, err = c.head.Verify(entry, c.verifiedHead)
	return err
}

// checkFollows checks that the head is a valid successor of prev. It must be called only after
// verify has succeeded.
func (c *headCandidate) checkFollows(
	prev *head.Document,
	entry *national.Province,
	now trust.Time,
	policy national.Policy,
) (err error) {
	c.verifiedHead, err = c.verifiedHead.VerifyFollows(prev, entry, now, policy)
	return err
}

func (c *headCandidate) finish(r headResult) {
	c.headResult = r
	close(c.done)
}

// headResultFromErr classifies the error of a check or of the registry.
func headResultFromErr(err error) headResult {
	if err == nil {
		return headResult{outcome: wire.OutcomeAccepted}
	}

	if _, refused := trust.AsRefusal(err); refused {
		return headResult{wire.OutcomeRefused, err}
	}

	return headResult{wire.OutcomeRetry, err}
}

// A headReceiver is the first step in accepting a head of another province, whether it arrives by
// push or by exchange. A head is small, but the trust list and leaves that it pins may be large. So
// the receiver first checks what needs only the head and the national list: the signature, and that
// the head succeeds the stored head. It then queues the head for the fetcher, which downloads the
// rest and passes the complete update to the registry.
//
// Each province has its own queue, so that a slow province does not delay the others. A province's
// heads are fetched one at a time, and intermediate ones may be skipped, because a head commits to
// the whole log. The checks here only avoid useless downloads: this node's view may lag, and the
// cluster's leader decides.
type headReceiver struct {
	registry Viewer
	net      *transport.Transport
	fetcher  *fetcher
	reporter *statusReporter
	clock    func() time.Time
	log      *slog.Logger
	queues   provinceTable[headQueue]
}

// acceptTimeout is how long a receiver works on a pushed head before it responds with OutcomeRetry.
// It is below the stream's timeout.
const acceptTimeout = 10 * time.Second

func (r *headReceiver) handlePush(ctx context.Context, caller transport.Caller, push *wire.Push) (wire.Message, error) {
	res := r.receivePush(ctx, caller, *push)
	response := &wire.PushResponse{Outcome: res.outcome}
	if refusal, refused := trust.AsRefusal(res.err); refused {
		response.Code = string(refusal.Code)
		response.Detail = wire.TruncateText(refusal.Detail, wire.MaxDetailBytes)
	} else if res.err != nil {
		response.Detail = wire.TruncateText(res.err.Error(), wire.MaxDetailBytes)
	}

	return response, nil
}

// receivePush waits until a pushed head is accepted or refused. After acceptTimeout it returns
// OutcomeRetry, and the work continues.
func (r *headReceiver) receivePush(ctx context.Context, caller transport.Caller, push wire.Push) headResult {
	ctx, cancel := context.WithTimeout(ctx, acceptTimeout)
	defer cancel()

	doc, err := head.ReadCompact(push.Head)
	if err != nil {
		r.reporter.recordError(caller.Province, err)
		return headResultFromErr(err)
	}

	// Only the signing cluster may push a head; others relay it by exchange. Otherwise a peer could
	// delay a province by pushing its heads and stalling the fetches.
	province := doc.Province
	entry, _ := lookupProvince(r.registry, province)
	if entry != nil && r.fetcher.isRelay(caller.ID, province) {
		err := trust.Refuse(trust.ForeignProvince, "a head of %s cannot be pushed by a peer of %s",
			province, caller.Province)
		r.reporter.recordError(caller.Province, err)
		return headResultFromErr(err)
	}

	if entry != nil {
		r.fetcher.interruptRelay(province, caller.ID)
	}

	cand := r.checkAndEnqueue(ctx, &headCandidate{head: doc, sender: caller.ID, push: push})
	select {
	case <-cand.done:
	case <-ctx.Done():
	}

	select { // a result takes precedence over the timeout
	case <-cand.done:
		return cand.headResult
	default:
		return headResult{wire.OutcomeRetry, errors.New("still fetching the data that the head pins")}
	}
}

// checkAndEnqueue runs the cheap checks on cand and queues it if it is new. If the head names a
// newer national list, that list is fetched first. It returns the candidate whose result applies to
// cand.
func (r *headReceiver) checkAndEnqueue(ctx context.Context, cand *headCandidate) (queuedCand *headCandidate) {
	// Carry on after an error: the head may be valid under the current national list, which then
	// counts as stale.
	if err := r.fetcher.syncNationalForHead(ctx, cand); err != nil {
		r.log.Debug("walking the national chain", "named_by", cand.head.Province, "error", err)
	}

	cand.done = make(chan struct{})
	if res, isFinal := r.precheck(cand); isFinal {
		r.reporter.recordHeadResult(cand, res)
		cand.finish(res)
		return cand
	}

	startWorker := func() bool { return r.net.Go(func() { r.drainQueue(cand) }) }
	r.queues.withValue(cand.head.Province, func(q *headQueue) { queuedCand = q.enqueue(cand, startWorker) })
	return queuedCand
}

// drainQueue processes cand and then the following candidates of its queue.
func (r *headReceiver) drainQueue(cand *headCandidate) {
	for cand != nil {
		res := r.processCandidate(r.net.Context(), cand)
		r.queues.withValue(cand.head.Province, func(q *headQueue) { cand = q.advance(res) })
	}
}

// processCandidate fetches the data that cand pins and has the registry accept it. If the leaves do
// not extend the stored log to cand's root, the province may have signed two logs of which neither
// is a prefix of the other. Heads of different sizes cannot show that by themselves, so
// processCandidate then searches for a leaf in which the logs differ, as a proof of equivocation.
func (r *headReceiver) processCandidate(ctx context.Context, cand *headCandidate) headResult {
	province := cand.head.Province
	res, isFinal := r.precheck(cand) // the view may have changed since cand was queued
	if !isFinal {
		res = r.fetcher.fetchAndAccept(ctx, cand)
	}

	r.queues.withValue(province, func(q *headQueue) { q.updateBackoff(res.err) })
	r.reporter.recordHeadResult(cand, res)
	if res.err != nil {
		r.log.Info(
			"head not accepted",
			"province",
			province,
			"epoch",
			cand.head.Epoch,
			"sequence",
			cand.head.Sequence,
			"peer",
			cand.sender,
			"error",
			res.err,
		)
	}

	if isRootMismatch(res.err) {
		err := r.fetcher.proveLogFork(ctx, cand)
		if refusalCode(err) == trust.Equivocation {
			return headResultFromErr(err)
		}

		r.log.Info(
			"comparing the status logs of two heads",
			"province",
			province,
			"sequence",
			cand.head.Sequence,
			"error",
			err,
		)
	}

	return res
}

// precheck returns the final result for a head that is invalid or not new.
func (r *headReceiver) precheck(cand *headCandidate) (res headResult, isFinal bool) {
	isNew, err := r.checkHead(cand)
	if err != nil {
		return headResultFromErr(err), true
	}

	return headResult{outcome: wire.OutcomeAlreadyHave}, !isNew
}

// checkHead verifies cand's signature under the national list in force, and compares its epoch,
// sequence and times with the stored head. An older head is not an error, because relays deliver
// heads in any order. A head that contradicts the stored head counts as new, so that the registry
// receives it and stores the pair as proof of equivocation. After a proof, every other head of the
// epoch is refused, which is how its province learns of the proof.
func (r *headReceiver) checkHead(cand *headCandidate) (isNew bool, err error) {
	province := cand.head.Province
	entry, state := lookupProvince(r.registry, province)
	if entry == nil {
		return false, trust.Refuse(trust.UnknownProvince, "%s is not in the national list", province)
	}

	var storedHead *head.Document
	if state != nil {
		storedHead = state.Head
	}

	if storedHead != nil && storedHead.Digest == cand.head.Digest {
		return false, nil
	}

	if err := cand.verify(entry); err != nil {
		return false, err
	}

	if entry.InCompromisedEpoch() { // Other heads of such an epoch prove neither a contradiction nor a loss.
		err := cand.checkFollows(nil, entry, trust.TimeOf(r.clock()), r.registry.View().National.Policy)
		return state == nil || !state.IsLocal, err
	}

	r.reporter.recordSeenHead(cand.head)
	if state != nil && state.IsLocal {
		return r.checkLocalHead(cand, storedHead)
	}

	if storedHead != nil && storedHead.Epoch == cand.head.Epoch && cand.head.Epoch == entry.Epoch {
		if state.Equivocation != nil {
			return false, trust.Refuse(trust.Equivocation, "%s contradicted itself in epoch %d; a new epoch is needed: %s",
				province, entry.Epoch, state.Equivocation.Reason)
		}

		if _, contradicts := head.Contradicts(storedHead, cand.head); contradicts {
			cand.isEvidence = true // the second half of a proof
			return true, nil
		}

		if cand.head.Sequence < storedHead.Sequence {
			return false, nil
		}
	}

	policy := r.registry.View().National.List.Policy
	return true, cand.checkFollows(storedHead, entry, trust.TimeOf(r.clock()), policy)
}

// checkLocalHead checks a head of the local province. If the cluster does not have that head, it
// has lost state or its head key was stolen, and the leader's registry must be told.
func (r *headReceiver) checkLocalHead(cand *headCandidate, storedHead *head.Document) (isNew bool, err error) {
	if !r.registry.IsLeader() {
		return false, nil // a follower's view may simply be behind
	}

	if storedHead != nil {
		if _, contradicts := head.Contradicts(storedHead, cand.head); !contradicts && isOlder(cand.head, storedHead) {
			return false, nil
		}
	}

	if view := r.registry.View(); view.Recovery != nil {
		// During a recovery, a local head is accepted like the head of another province.
		if entry, _ := lookupProvince(r.registry, cand.head.Province); entry != nil {
			return true, cand.checkFollows(storedHead, entry, trust.TimeOf(r.clock()), view.National.List.Policy)
		}
	}

	r.log.Warn(
		"a peer holds one of this cluster's heads that the cluster itself does not have",
		"province",
		cand.head.Province,
		"epoch",
		cand.head.Epoch,
		"sequence",
		cand.head.Sequence,
		"peer",
		cand.sender,
	)
	cand.isEvidence = true
	return true, nil
}

// isOlder reports whether a precedes b by epoch and sequence.
func isOlder(a, b *head.Document) bool {
	if a.Epoch != b.Epoch {
		return a.Epoch < b.Epoch
	}

	return a.Sequence < b.Sequence
}
