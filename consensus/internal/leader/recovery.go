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
	// checkTimeout is how long a new leader waits for the connected peers.
	checkTimeout = time.Second
	// queryTimeout bounds one round of queries, and roundInterval is the pause between two.
	queryTimeout  = 5 * time.Second
	roundInterval = time.Second
)

// A Recoverer drives the recovery of a cluster that may have lost data which it published;
// state/recovery.go describes the steps. The other provinces hold copies of that data. In each
// round the Recoverer asks them for their heads, which also makes the federation fetch whatever is
// missing, and it ends the recovery when nobody has anything newer. Until then the cluster signs
// nothing, because it could contradict a head that it has forgotten.
//
// It is safe for concurrent use.
type Recoverer struct {
	cfg      replica.Config
	source   *state.Source
	proposer *Proposer

	// Owned by step.
	progress   progress
	progressAt time.Time
}

// NewRecoverer returns a Recoverer. Evaluate needs no Proposer.
func NewRecoverer(cfg replica.Config, source *state.Source, p *Proposer) *Recoverer {
	return &Recoverer{cfg: cfg, source: source, proposer: p}
}

// checkPeers starts a recovery if a connected peer has a head of this province that the state
// lacks. Every new leader calls it before it signs, because a cluster can be rolled back without a
// restore, for example from snapshots of its virtual machines. It is a best effort: it waits only
// briefly, so that unreachable provinces do not delay a failover.
func (s *Recoverer) checkPeers(ctx context.Context) {
	if s.cfg.Federation == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	for _, t := range s.cfg.Federation.QueryHeads(ctx, true) {
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil {
				continue // the federation records the sender
			}

			if err := s.NoticeLost(context.WithoutCancel(ctx), h); err != nil {
				s.cfg.Logger.Warn("checking a peer's heads of this province", "peer_of", t.Province, "error", err)
			}
		}
	}
}

// NoticeLost starts a recovery if the cluster signed h and lacks it. It ignores other heads.
func (s *Recoverer) NoticeLost(ctx context.Context, h *head.Document) error {
	tx := s.source.ReadTx()
	defer tx.Close()

	if tx.View.Recovery != nil || tx.View.National == nil || !s.lost(tx.View, h) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout())
	defer cancel()

	_, err := s.proposer.Commit(ctx, &state.StartRecovery{Now: s.cfg.Now(), Basis: state.BasisOf(tx.View), Head: h.Raw})
	if err != nil {
		return fmt.Errorf("a peer has head %d of %s, which this cluster lacks: %w", h.Sequence, h.Province, err)
	}

	s.cfg.Logger.Error("this cluster is recovering: a peer has a head that it signed and lacks", "province", h.Province,
		"epoch", h.Epoch, "sequence", h.Sequence)
	return nil
}

// lost reports whether h is a validly signed head of the own province that follows or contradicts
// the stored one. After a theft the coordinator has made the cluster drop its heads, so their
// absence proves no loss.
func (s *Recoverer) lost(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil || !p.IsLocal || h.Epoch != entry.Epoch || entry.InCompromisedEpoch() || h.CheckSigned(entry) != nil {
		return false
	}

	if p.Head == nil {
		return true
	}

	if p.Head.Digest == h.Digest {
		return false
	}

	if _, conflict := head.Contradicts(p.Head, h); conflict {
		return true
	}

	return h.CheckFollows(p.Head, entry, s.cfg.Now(), v.National.Policy) == nil
}

// step performs one round of a recovery and returns the time until the next. It asks the other
// provinces for their heads. If nothing remains to be fetched or awaited, it commits
// FinishRecovery. Otherwise it commits what it waits for whenever that changes, so that an operator
// can read it at any node.
func (s *Recoverer) step(ctx context.Context, tx *state.ReadTx) time.Duration {
	u := *tx.View.Recovery
	if tx.View.National == nil {
		return roundInterval // an operator has to publish it
	}

	var responses []replica.HeadReport
	if s.cfg.Federation != nil {
		asking, cancel := context.WithTimeout(ctx, queryTimeout)
		responses = s.cfg.Federation.QueryHeads(asking, false)
		cancel()
	}

	found := s.Evaluate(tx.View, responses)
	mirrors, waiting := s.awaitedMirrors(tx.View)
	found.Problem = cmp.Or(found.Problem, waiting)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout())
	defer cancel()

	var err error
	switch {
	case u.NeedsNewEpoch:
	case found.Problem == "" && !hasUnpublishedLeaves(tx.View):
		finish := &state.FinishRecovery{
			Now:          s.cfg.Now(),
			Basis:        state.BasisOf(tx.View),
			HighestHeads: found.HighestHeads,
			Mirrors:      mirrors,
		}
		if _, err = s.proposer.Commit(ctx, finish); err == nil {
			s.cfg.Logger.Info("this cluster has recovered",
				"responses", len(responses), "highest_heads", len(found.HighestHeads), "without", u.SkippedProvinces)
		}
	case found.Problem != u.Problem || found.Stuck || hasUnpublishedLeaves(tx.View):
		_, err = s.proposer.Commit(ctx, &state.StartRecovery{
			Now:     s.cfg.Now(),
			Basis:   state.BasisOf(tx.View),
			Problem: found.Problem,
			Stuck:   found.Stuck,
		})
		s.cfg.Logger.Warn("this cluster is recovering", "why", u.Reason, "waits_for", found.Problem, "stuck", found.Stuck)
	}

	if err != nil {
		s.cfg.Logger.Warn("a round of recovery failed", "error", err)
	}

	return roundInterval
}

// hasUnpublishedLeaves reports whether leaves after the last own head, or after the start of the
// epoch, must still be saved as unpublished.
func hasUnpublishedLeaves(v *registry.View) bool {
	p := v.Provinces[v.LocalProvince]
	switch {
	case p == nil || p.Entry == nil || p.Entry.InCompromisedEpoch():
		return false
	case p.Head != nil && p.Head.Epoch == p.Entry.Epoch:
		return p.Log.Size > p.Head.Log.Size
	}

	s := p.Entry.LogState
	return s != nil && s.Size < p.Log.Size
}

// Findings summarize the responses of one round.
type Findings struct {
	HighestHeads [][]byte // the highest head presented for each province
	Problem      string   // what blocks the recovery, or ""
	Stuck        bool
}

// Evaluate decides from one round of responses whether the recovery may finish. It may not while a
// newer national list, an own head or the pinned log is still to be fetched, or while a province
// has not responded. If two validly signed own heads contradict each other, the province has
// already equivocated, and the result is Stuck.
//
// The responses are untrusted. A head that cannot be verified delays the recovery no more than its
// sender could by not responding, and an operator ends both delays by giving up.
func (s *Recoverer) Evaluate(v *registry.View, responses []replica.HeadReport) (f Findings) {
	if number := LaterNational(v, responses); number > 0 {
		f.Problem = fmt.Sprintf(
			"heads name national list %d, this cluster has %d: it is being fetched, as it may have begun a new epoch; if no peer has it, an operator must publish it",
			number,
			v.National.Sequence,
		)
		return f
	}

	responded := map[trust.Province]bool{}
	highest := map[trust.Province]*head.Document{}
	dropped := ""
	truncated := ""
	for _, t := range responses {
		responded[t.Province] = responded[t.Province] || !t.Lagging
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil || pinnedHere(v, h.Province) {
				continue
			}

			if why, conflict := s.conflicting(v, h, highest[h.Province]); conflict {
				f.Problem = "two own heads conflict, so only a new epoch of the national list helps: " + why
				f.Stuck = true
				return f
			}

			if underDroppedKey(v, h) && !slices.Contains(v.Recovery.SkippedProvinces, t.Province) {
				dropped = fmt.Sprintf(
					"%s has head %d of %s under a key that is no longer listed; unless the coordinator lists that key until the recovery ends, only a new epoch from the log of that province helps",
					t.Province,
					h.Sequence,
					h.Province,
				)
			}

			if pinsTruncatedLeaves(v, h) && !slices.Contains(v.Recovery.SkippedProvinces, v.LocalProvince) {
				truncated = fmt.Sprintf(
					"a new epoch has truncated published leaves that this cluster has lost. Their revocations are unknown here; `hutong issuer show --doubts` "+
						"at a node of %s lists them. `hutong cluster give-up %s` accepts that they are valid here until the authorities send them again",
					t.Province,
					v.LocalProvince,
				)
			}

			err = s.follows(v, h)
			refusal, _ := trust.AsRefusal(err)
			if refusal != nil && refusal.Code == trust.FromFuture && h.Province == v.LocalProvince {
				f.Problem = "an own head cannot be recovered until this node's clock is right: " + refusal.Detail
				return f
			}

			if err == nil && (highest[h.Province] == nil || highest[h.Province].Sequence < h.Sequence) {
				highest[h.Province] = h
			}
		}
	}

	for _, code := range v.ProvinceCodes() {
		h := highest[code]
		if h == nil {
			continue
		}

		f.HighestHeads = append(f.HighestHeads, h.Raw)
		if code == v.LocalProvince {
			f.Problem = fmt.Sprintf(
				"head %d of %s and its %d leaves are being fetched; if neither a peer nor a file exported by another site has them, only a new epoch of the national list helps",
				h.Sequence,
				code,
				h.Log.Size,
			)
		}
	}

	if f.Problem == "" && !v.Recovery.NoOtherProvince {
		f.Problem = cmp.Or(dropped, s.awaited(v, responded, highest), truncated)
	}

	if own := v.Provinces[v.LocalProvince]; f.Problem == "" && own != nil && own.MissingLog != nil {
		f.Problem = fmt.Sprintf(
			"the %d leaves that the national list pins are being fetched; if they do not continue the %d of this cluster, "+
				"replace the mirrors' tokens and restore again; only if nobody has them must the coordinator start an epoch from a shorter log",
			own.MissingLog.Size,
			own.Log.Size,
		)
	}

	return f
}

// pinnedHere reports whether code is the own province and in a compromised epoch. It signs no
// further head in that epoch, so none needs to be recovered, and a thief may have signed any.
func pinnedHere(v *registry.View, code trust.Province) bool {
	entry, p, err := v.Member(code)
	return err == nil && p.IsLocal && entry.InCompromisedEpoch()
}

// underDroppedKey reports whether h claims to be a lost own head, and no listed key signed it. The
// head key may have been replaced since, and finishing would then lose published leaves. The
// cluster cannot verify the claim, so giving up its sender overrides it.
func underDroppedKey(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil || !p.IsLocal || h.Epoch != entry.Epoch {
		return false
	}

	return (p.Head == nil || p.Head.Epoch != h.Epoch || p.Head.Sequence < h.Sequence) && h.CheckSigned(entry) != nil
}

// pinsTruncatedLeaves reports whether h is an own head of an earlier epoch, with leaves that
// neither the current epoch nor this cluster has. The peers have removed them, so nobody can supply
// them. Its key may have been replaced, so the claim is not verified.
func pinsTruncatedLeaves(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil || h.Province != v.LocalProvince || h.Epoch >= entry.Epoch || entry.LogState == nil {
		return false
	}

	return h.Log.Size > entry.LogState.Size &&
		(p.Head == nil || (p.Head.Epoch < entry.Epoch && h.Log.Size > p.Head.Log.Size))
}

// LaterNational returns the number of a newer national list that must exist, or 0. It must exist if
// a head of this cluster names it, or heads of enough other provinces do. Under an older list the
// cluster would not recognize its own latest heads.
func LaterNational(v *registry.View, responses []replica.HeadReport) uint64 {
	var signed []*head.Document
	for _, t := range responses {
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil || h.NationalList.Sequence <= v.National.Sequence {
				continue
			}

			entry, p, err := v.Member(h.Province)
			if err != nil || h.CheckSigned(entry) != nil {
				continue
			}

			if p.IsLocal {
				return h.NationalList.Sequence
			}

			signed = append(signed, h)
		}
	}

	return v.NewerNationalSequence(signed)
}

// follows returns nil if h is validly signed, belongs to the epoch and follows the stored head.
func (s *Recoverer) follows(v *registry.View, h *head.Document) error {
	entry, p, err := v.Member(h.Province)
	if err != nil {
		return err
	}

	if err := h.CheckSigned(entry); err != nil {
		return err
	}

	if p.Head != nil && p.Head.Digest == h.Digest {
		return errHeld
	}

	return h.CheckFollows(p.Head, entry, s.cfg.Now(), v.National.Policy)
}

var errHeld = errors.New("the head is already stored")

// conflicting reports whether an own head contradicts the stored one or other.
func (s *Recoverer) conflicting(v *registry.View, h, other *head.Document) (string, bool) {
	entry, p, err := v.Member(h.Province)
	if err != nil || !p.IsLocal || h.Epoch != entry.Epoch || h.CheckSigned(entry) != nil {
		return "", false
	}

	for _, known := range []*head.Document{p.Head, other} {
		if known == nil {
			continue
		}

		if why, yes := head.Contradicts(known, h); yes {
			return why, true
		}
	}

	return "", false
}
