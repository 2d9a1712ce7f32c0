package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

const (
	// peerCheckTimeout is how long a new leader waits for the connected peers.
	peerCheckTimeout = time.Second
	// headRequestTimeout bounds one round of requests for heads, and recoveryRoundInterval is the
	// pause between two rounds.
	headRequestTimeout    = 5 * time.Second
	recoveryRoundInterval = time.Second
)

// A Recoverer drives the recovery of a cluster that may have lost data which it published;
// state/recovery.go describes the steps. The other provinces hold copies of that data. In each
// round the Recoverer asks them for their heads, which also makes the federation fetch whatever is
// missing, and it ends the recovery when nobody has anything newer. Until then the cluster signs
// nothing, because it could contradict a head that it has forgotten.
//
// It is safe for concurrent use.
type Recoverer struct {
	cfg         replica.Config
	stateSource *state.ViewSource
	proposer    *Proposer

	// Owned by runRound.
	lastProgress   recoveryProgress
	lastProgressAt time.Time
}

// NewRecoverer returns a Recoverer. Evaluate needs no Proposer.
func NewRecoverer(cfg replica.Config, stateSource *state.ViewSource, p *Proposer) *Recoverer {
	return &Recoverer{cfg: cfg, stateSource: stateSource, proposer: p}
}

// checkPeersForLostHeads starts a recovery if a connected peer has a head of this province that is
// missing from the state. Every new leader calls it before it signs, because a cluster can be
// rolled back without a restore, for example from snapshots of its virtual machines. It is a best
// effort: it waits only briefly, so that unreachable provinces do not delay a failover.
func (r *Recoverer) checkPeersForLostHeads(ctx context.Context) {
	if r.cfg.Federation == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
	defer cancel()

	for _, report := range r.cfg.Federation.QueryHeads(ctx, true) {
		for _, raw := range report.Heads {
			h, err := head.Read(raw)
			if err != nil {
				continue // the federation records the sender
			}

			if err := r.RecoverIfHeadLost(context.WithoutCancel(ctx), h); err != nil {
				r.cfg.Logger.Warn("checking a peer's heads of this province", "peer_of", report.Province, "error", err)
			}
		}
	}
}

// RecoverIfHeadLost starts a recovery if the cluster signed headDoc but no longer has it. It
// ignores all other heads.
func (r *Recoverer) RecoverIfHeadLost(ctx context.Context, headDoc *head.Document) error {
	tx := r.stateSource.ReadTx()
	defer tx.Close()

	if tx.View.Recovery != nil || tx.View.National == nil || !r.isLostHead(tx.View, headDoc) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout())
	defer cancel()

	_, err := r.proposer.Commit(
		ctx,
		&state.StartRecovery{Now: r.cfg.Now(), Basis: state.VerificationBasisOf(tx.View), Head: headDoc.Raw},
	)
	if err != nil {
		return fmt.Errorf("a peer has head %d of %s, which this cluster is missing: %w",
			headDoc.Sequence, headDoc.Province, err)
	}

	r.cfg.Logger.Error(
		"this cluster is recovering: a peer has a head that this cluster signed but no longer has",
		"province",
		headDoc.Province,
		"epoch",
		headDoc.Epoch,
		"sequence",
		headDoc.Sequence,
	)
	return nil
}

// isLostHead reports whether headDoc is a validly signed head of the local province that follows or
// contradicts the stored head. After a key compromise the coordinator has made the cluster drop its
// heads, so their absence does not prove a loss.
func (r *Recoverer) isLostHead(view *registry.View, headDoc *head.Document) bool {
	entry, province, err := view.Member(headDoc.Province)
	if err != nil {
		return false
	}

	isOwnCurrentEpoch := province.IsLocal && headDoc.Epoch == entry.Epoch
	if !isOwnCurrentEpoch || entry.InCompromisedEpoch() || headDoc.CheckSigned(entry) != nil {
		return false
	}

	if province.Head == nil {
		return true
	}

	if province.Head.Digest == headDoc.Digest {
		return false
	}

	if _, conflict := head.Contradicts(province.Head, headDoc); conflict {
		return true
	}

	return headDoc.CheckFollows(province.Head, entry, r.cfg.Now(), view.National.Policy) == nil
}

// runRound performs one round of a recovery and returns the time until the next. It asks the other
// provinces for their heads. If nothing remains to be fetched or awaited, it commits
// FinishRecovery. Otherwise it commits a description of what it is waiting for whenever that
// changes, so that an operator can read it at any node.
func (r *Recoverer) runRound(ctx context.Context, tx *state.ReadTx) time.Duration {
	recovery := *tx.View.Recovery
	if tx.View.National == nil {
		return recoveryRoundInterval // an operator has to publish the national list
	}

	var headReports []replica.HeadReport
	if r.cfg.Federation != nil {
		requestCtx, cancel := context.WithTimeout(ctx, headRequestTimeout)
		headReports = r.cfg.Federation.QueryHeads(requestCtx, false)
		cancel()
	}

	findings := r.Evaluate(tx.View, headReports)
	mirrors, waitReason := r.awaitedMirrors(tx.View)
	findings.Problem = cmp.Or(findings.Problem, waitReason)
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout())
	defer cancel()

	var err error
	switch {
	case recovery.NeedsNewEpoch:
	case findings.Problem == "" && !hasUnpublishedLeaves(tx.View):
		finishCommand := &state.FinishRecovery{
			Now:          r.cfg.Now(),
			Basis:        state.VerificationBasisOf(tx.View),
			HighestHeads: findings.HighestHeads,
			Mirrors:      mirrors,
		}
		if _, err = r.proposer.Commit(ctx, finishCommand); err == nil {
			r.cfg.Logger.Info(
				"this cluster has recovered",
				"responses",
				len(headReports),
				"highest_heads",
				len(findings.HighestHeads),
				"without",
				recovery.SkippedProvinces,
			)
		}
	case findings.Problem != recovery.Problem || findings.NeedsNewEpoch || hasUnpublishedLeaves(tx.View):
		_, err = r.proposer.Commit(ctx, &state.StartRecovery{
			Now:     r.cfg.Now(),
			Basis:   state.VerificationBasisOf(tx.View),
			Problem: findings.Problem,
			Stuck:   findings.NeedsNewEpoch,
		})
		r.cfg.Logger.Warn(
			"this cluster is recovering",
			"why",
			recovery.Reason,
			"waits_for",
			findings.Problem,
			"stuck",
			findings.NeedsNewEpoch,
		)
	}

	if err != nil {
		r.cfg.Logger.Warn("a round of recovery failed", "error", err)
	}

	return recoveryRoundInterval
}

// hasUnpublishedLeaves reports whether leaves after the last local head, or after the start of the
// epoch, must still be saved as unpublished.
func hasUnpublishedLeaves(v *registry.View) bool {
	local := v.Provinces[v.LocalProvince]
	switch {
	case local == nil || local.Entry == nil || local.Entry.InCompromisedEpoch():
		return false
	case local.Head != nil && local.Head.Epoch == local.Entry.Epoch:
		return local.Log.Size > local.Head.Log.Size
	}

	logState := local.Entry.LogState
	return logState != nil && logState.Size < local.Log.Size
}

// RecoveryFindings summarize the responses of one round.
type RecoveryFindings struct {
	HighestHeads  [][]byte // the highest head presented for each province
	Problem       string   // what blocks the recovery, or ""
	NeedsNewEpoch bool
}

// Evaluate decides from one round of responses whether the recovery may finish. It may not finish
// while a newer national list, a local head or the pinned log has yet to be fetched, or while a
// province has not responded. If two validly signed local heads contradict each other, the province
// has already equivocated, and the result has NeedsNewEpoch set.
//
// The reports are untrusted. A head that cannot be verified delays the recovery no more than its
// sender could by not responding, and an operator can end either delay by giving up on the sender.
func (r *Recoverer) Evaluate(view *registry.View, headReports []replica.HeadReport) (findings RecoveryFindings) {
	if newerSequence := NewerNationalSequence(view, headReports); newerSequence > 0 {
		findings.Problem = fmt.Sprintf("heads refer to national list %d, but this cluster has list %d: the newer list is being fetched because it may have started a new epoch; if no peer has it, an operator must publish it",
			newerSequence, view.National.Sequence)
		return findings
	}

	hasResponded := map[trust.Province]bool{}
	highestHeads := map[trust.Province]*head.Document{}
	droppedKeyProblem := ""
	truncationProblem := ""
	for _, report := range headReports {
		hasResponded[report.Province] = hasResponded[report.Province] || !report.IsLagging
		for _, raw := range report.Heads {
			headDoc, err := head.Read(raw)
			if err != nil {
				continue
			}

			if isLocalAndCompromised(view, headDoc.Province) {
				continue
			}

			if reason, hasConflict := r.findConflict(view, headDoc, highestHeads[headDoc.Province]); hasConflict {
				findings.Problem = "two heads of the local province conflict, which only a new epoch in the national list can resolve: " + reason
				findings.NeedsNewEpoch = true
				return findings
			}

			if mayUseDroppedKey(view, headDoc) && !slices.Contains(view.Recovery.SkippedProvinces, report.Province) {
				droppedKeyProblem = fmt.Sprintf("%s has head %d of %s, signed with a key that is no longer listed; unless the coordinator lists that key until the recovery ends, the only remedy is a new epoch that starts from the log held by that province",
					report.Province, headDoc.Sequence, headDoc.Province)
			}

			if pinsTruncatedLeaves(view, headDoc) &&
				!slices.Contains(view.Recovery.SkippedProvinces, view.LocalProvince) {
				truncationProblem = fmt.Sprintf(
					"a new epoch has truncated published leaves that this cluster has lost. Their revocations are unknown here; `hutong issuer show --doubts` "+
						"lists them when run at a node of %s. Run `hutong cluster give-up %s` to accept that the affected credentials are valid here until the authorities resend the revocations",
					report.Province,
					view.LocalProvince,
				)
			}

			err = r.checkFollows(view, headDoc)
			refusal, _ := trust.AsRefusal(err)
			if refusal != nil && refusal.Code == trust.FromFuture && headDoc.Province == view.LocalProvince {
				findings.Problem = "a head of the local province cannot be recovered until this node's clock is correct: " + refusal.Detail
				return findings
			}

			if err != nil {
				continue
			}

			if highest := highestHeads[headDoc.Province]; highest == nil || highest.Sequence < headDoc.Sequence {
				highestHeads[headDoc.Province] = headDoc
			}
		}
	}

	for _, province := range view.ProvinceCodes() {
		headDoc := highestHeads[province]
		if headDoc == nil {
			continue
		}

		findings.HighestHeads = append(findings.HighestHeads, headDoc.Raw)
		if province == view.LocalProvince {
			findings.Problem = fmt.Sprintf("head %d of %s and its %d leaves are being fetched; if neither a peer nor a file exported by another site has them, the only remedy is a new epoch in the national list",
				headDoc.Sequence, province, headDoc.Log.Size)
		}
	}

	if findings.Problem == "" && !view.Recovery.NoOtherProvince {
		findings.Problem = cmp.Or(
			droppedKeyProblem,
			r.describeAwaitedProvinces(view, hasResponded, highestHeads),
			truncationProblem,
		)
	}

	if local := view.Provinces[view.LocalProvince]; findings.Problem == "" && local != nil && local.MissingLog != nil {
		findings.Problem = fmt.Sprintf(
			"the %d leaves that the national list pins are being fetched; if they do not extend the %d that this cluster has, "+
				"replace the mirrors' tokens and restore again; the coordinator needs to start an epoch from a shorter log only if nobody has them",
			local.MissingLog.Size,
			local.Log.Size,
		)
	}

	return findings
}

// isLocalAndCompromised reports whether province is the local province and is in a compromised
// epoch. The province signs no more heads in that epoch, so none needs to be recovered, and any of
// them may have been signed by an attacker.
func isLocalAndCompromised(v *registry.View, province trust.Province) bool {
	entry, p, err := v.Member(province)
	return err == nil && p.IsLocal && entry.InCompromisedEpoch()
}

// mayUseDroppedKey reports whether h claims to be a lost local head but is not signed by any listed
// key. The head key may have been replaced since, and finishing the recovery would then lose
// published leaves. The cluster cannot verify the claim, so an operator can override it by giving
// up on its sender.
func mayUseDroppedKey(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil {
		return false
	}

	if !p.IsLocal || h.Epoch != entry.Epoch {
		return false
	}

	return (p.Head == nil || p.Head.Epoch != h.Epoch || p.Head.Sequence < h.Sequence) && h.CheckSigned(entry) != nil
}

// pinsTruncatedLeaves reports whether h is a local head of an earlier epoch that pins leaves which
// neither the current epoch nor this cluster has. The peers have removed those leaves, so nobody
// can supply them. The head's key may have been replaced, so the claim is not verified.
func pinsTruncatedLeaves(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil {
		return false
	}

	if h.Province != v.LocalProvince || h.Epoch >= entry.Epoch || entry.LogState == nil {
		return false
	}

	return h.Log.Size > entry.LogState.Size &&
		(p.Head == nil || (p.Head.Epoch < entry.Epoch && h.Log.Size > p.Head.Log.Size))
}

// NewerNationalSequence returns the number of a newer national list that must exist, or 0. It must
// exist if a head of this cluster names it, or heads of enough other provinces do. Under an older
// list the cluster would not recognize its own latest heads.
func NewerNationalSequence(view *registry.View, headReports []replica.HeadReport) uint64 {
	var signedHeads []*head.Document
	for _, report := range headReports {
		for _, raw := range report.Heads {
			headDoc, err := head.Read(raw)
			if err != nil {
				continue
			}

			if headDoc.NationalList.Sequence <= view.National.Sequence {
				continue
			}

			entry, province, err := view.Member(headDoc.Province)
			if err != nil || headDoc.CheckSigned(entry) != nil {
				continue
			}

			if province.IsLocal {
				return headDoc.NationalList.Sequence
			}

			signedHeads = append(signedHeads, headDoc)
		}
	}

	return view.NewerNationalSequence(signedHeads)
}

// checkFollows returns nil if headDoc is validly signed, belongs to the epoch and follows the
// stored head.
func (r *Recoverer) checkFollows(view *registry.View, headDoc *head.Document) error {
	entry, province, err := view.Member(headDoc.Province)
	if err != nil {
		return err
	}

	if err := headDoc.CheckSigned(entry); err != nil {
		return err
	}

	if province.Head != nil && province.Head.Digest == headDoc.Digest {
		return errHeadAlreadyStored
	}

	return headDoc.CheckFollows(province.Head, entry, r.cfg.Now(), view.National.Policy)
}

var errHeadAlreadyStored = errors.New("the head is already stored")

// findConflict reports whether headDoc is a local head that contradicts the stored head or
// otherHead, and if so, how.
func (r *Recoverer) findConflict(view *registry.View, headDoc, otherHead *head.Document) (string, bool) {
	entry, p, err := view.Member(headDoc.Province)
	if err != nil {
		return "", false
	}

	if !p.IsLocal || headDoc.Epoch != entry.Epoch || headDoc.CheckSigned(entry) != nil {
		return "", false
	}

	for _, knownHead := range []*head.Document{p.Head, otherHead} {
		if knownHead == nil {
			continue
		}

		if reason, contradicts := head.Contradicts(knownHead, headDoc); contradicts {
			return reason, true
		}
	}

	return "", false
}
