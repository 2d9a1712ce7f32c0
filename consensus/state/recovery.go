package state

import (
	"fmt"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// This file is the state machine's side of a recovery. leader.Recoverer drives it.
//
// A cluster that was restored from a backup may have published heads and leaves after that backup.
// If it simply continued, it would sign a second, different head with a sequence number that other
// provinces already hold. That is equivocation, after which they accept none of its heads until the
// coordinator starts a new epoch. It would also have forgotten revocations. So a recovering cluster
// accepts no events or trust lists and signs nothing until it has its published history back:
//  1. The recovery begins with a restore (MarkRecovering), when a peer presents a head that this
//     cluster signed and lacks (checkLost), or when the national list pins more of the own log than
//     is stored (recoverMissingLog).
//  2. Leaves beyond the last stored head leave the log and are saved as unpublished, because the
//     lost heads may cover other leaves at those indexes (startRecovery).
//  3. The cluster accepts its own lost heads and leaves from peers, with the checks for those of
//     any other province.
//  4. Once it holds the highest own head that any peer has, it appends the saved leaves again and
//     resumes signing (finishRecovery).
//
// What the cluster acknowledged after the backup and never published cannot be recovered; loss.go
// reports that period.

var recoveryKey = store.MetaKey("unsettled")

// recoveryRecord is the stored form of registry.Recovering.
type recoveryRecord struct {
	_               struct{} `cbor:",toarray"`
	Since           trust.Time
	Why             string
	NoOtherProvince bool
	Without         []trust.Province
	Problem         string
	Stuck           bool
	From            registry.Extent
}

// MarkRecovering marks a restored database as recovering. It writes to the database directly, before
// Raft starts, so that the cluster never runs without the flag. noPeers is the operator's statement
// that no other province has its data, so that none need be awaited. v shows that database.
func MarkRecovering(b *store.Batch, v *registry.View, since trust.Time, why string, noPeers bool) error {
	return new(recovery).begin(
		b,
		registry.Recovery{StartedAt: since, Reason: why, NoOtherProvince: noPeers},
		v.Provinces[v.LocalProvince],
	)
}

// recovery tracks whether the cluster is recovering.
type recovery struct {
	status *registry.Recovery // nil: not recovering. Views share it, so it is never modified
	loss   *registry.Loss     // likewise
}

func (r *recovery) load(v *store.View) error {
	var u recoveryRecord
	found, err := loadOptional(v, recoveryKey, &u)
	if err != nil {
		return err
	}

	if found {
		r.status = &registry.Recovery{
			StartedAt:        u.Since,
			Reason:           u.Why,
			NoOtherProvince:  u.NoOtherProvince,
			SkippedProvinces: u.Without,
			Problem:          u.Problem,
			NeedsNewEpoch:    u.Stuck,
			InitialExtent:    u.From,
		}
	}

	var l registry.Loss
	found, err = loadOptional(v, lossKey, &l)
	if err != nil {
		return err
	}

	if found {
		r.loss = &l
	}

	return nil
}

func (r *recovery) begin(b *store.Batch, u registry.Recovery, own *registry.Province) error {
	if err := beginLoss(b, &u, own); err != nil {
		return err
	}

	r.set(b, u)
	return nil
}

func (r *recovery) active() bool { return r.status != nil }

func (r *recovery) set(b *store.Batch, u registry.Recovery) {
	r.status = &u
	b.Set(recoveryKey, encode(recoveryRecord{
		Since:           u.StartedAt,
		Why:             u.Reason,
		NoOtherProvince: u.NoOtherProvince,
		Without:         u.SkippedProvinces,
		Problem:         u.Problem,
		Stuck:           u.NeedsNewEpoch,
		From:            u.InitialExtent,
	}))
}

// check returns NotReady during recovery.
func (r *recovery) check() error {
	if !r.active() {
		return nil
	}

	return trust.Refuse(trust.NotReady, "the cluster is recovering: %s", r.status.Reason)
}

// acceptableProvince returns the province for which a received head or leaves may be stored.
// Normally that is any province but the own. A recovering cluster also takes its own data back, but
// only once its unpublished leaves have been moved out of the log: the received leaves continue the
// last head, and may differ from them.
func (m *Machine) acceptableProvince(code trust.Province) (*province, error) {
	if !m.recovery.active() {
		return m.foreign(code)
	}

	p, err := m.member(code)
	if err == nil && p.local && p.log.tree.Size() != p.headSize() {
		err = trust.Refuse(
			trust.NotReady,
			"the leaves of %s beyond its last head have not been moved out of the log yet",
			code,
		)
	}

	return p, err
}

// checkMinHead rejects a head that is older than, or contradicts, the highest head of the province
// that peers presented during a recovery. A restore also rolls back the copies of other provinces'
// heads. Without this check, a peer could then replay a head that is newer than the backup and
// still lacks a revocation that this cluster once knew.
func (p *province) checkMinHead(h *head.Document) error {
	if p.minHead == nil || p.minHead.Epoch != h.Epoch || p.minHead.Digest == h.Digest {
		return nil
	}

	if why, yes := head.Contradicts(p.minHead, h); yes {
		return trust.Refuse(trust.Equivocation, "%s: %s", p.code, why)
	}

	if h.Sequence < p.minHead.Sequence {
		return trust.Refuse(trust.Rollback, "head %d of %s, below %d, which was seen before",
			h.Sequence, p.code, p.minHead.Sequence)
	}

	return nil
}

// startRecovery begins a recovery if the cluster has lost c.Head. The leader also proposes it
// without a head while a recovery runs. It then records what the recovery waits for, so that every
// node can report it, and moves unpublished leaves out of the log. Once Stuck is set, later rounds
// cannot clear it: a peer that stops presenting a conflicting head does not undo the conflict.
func (m *Machine) startRecovery(b *store.Batch, c *StartRecovery) error {
	if c.Head != nil && !m.recovery.active() {
		if err := m.checkLost(b, c); err != nil {
			return err
		}
	}

	if !m.recovery.active() {
		return nil
	}

	if u := *m.recovery.status; !u.NeedsNewEpoch && (u.Problem != c.Problem || c.Stuck) {
		u.Problem = c.Problem
		u.NeedsNewEpoch = c.Stuck
		m.recovery.set(b, u)
	}

	if p := m.provinces[m.own]; p != nil && p.entry != nil {
		return p.log.saveUnpublished(b, p.headSize())
	}

	return nil
}

// checkLost begins a recovery if the cluster lacks c.Head, a head of its own whose signature the
// leader has verified. It repeats the leader's comparison with the stored head, because that head
// may have advanced between the leader's check and this entry.
func (m *Machine) checkLost(b *store.Batch, c *StartRecovery) error {
	if err := m.national.checkBasis(c.Basis); err != nil {
		return err
	}

	h, err := head.Read(c.Head)
	if err != nil {
		return err
	}

	p, err := m.local(h.Province)
	if err != nil {
		return err
	}

	if h.Epoch != p.entry.Epoch {
		return trust.Refuse(trust.WrongEpoch, "head of %s in epoch %d, want %d", h.Province, h.Epoch, p.entry.Epoch)
	}

	if reaches(p.head, h) {
		if _, conflict := head.Contradicts(p.head, h); !conflict {
			return nil // stored meanwhile, or superseded
		}
	}

	return m.recovery.begin(b, registry.Recovery{
		StartedAt: c.Now,
		Reason:    fmt.Sprintf("a peer has head %d of %s, which this cluster signed and has lost", h.Sequence, h.Province),
	}, m.ownView())
}

// reaches reports whether held, which may be nil, has the epoch of h and at least its sequence.
func reaches(held, h *head.Document) bool {
	return held != nil && held.Epoch == h.Epoch && held.Sequence >= h.Sequence
}

// giveUp records that the recovery no longer waits for a province. Only an operator can decide
// that, because the province may hold the only copy of a published revocation.
func giveUp(m *Machine, b *store.Batch, c *GiveUp) error {
	if _, err := m.member(c.Province); err != nil && c.Province != m.own {
		return err
	}

	if !m.recovery.active() {
		return trust.Refuse(Conflict, "the cluster is not recovering")
	}

	if u := *m.recovery.status; !slices.Contains(u.SkippedProvinces, c.Province) {
		u.SkippedProvinces = append(slices.Clip(u.SkippedProvinces), c.Province)
		m.recovery.set(b, u)
	}

	return nil
}

// finishRecovery ends a recovery. c has the highest head of each province that any peer presented.
// The own one must be stored by now, because signing its sequence number again would be
// equivocation. Those of other provinces become minimum heads, below which none is accepted.
//
// It then appends the batches that the backup had not yet published, unless the recovered log
// contains them, and stores a report of what may be lost for the operator to acknowledge. From the
// next entry on the cluster accepts writes and signs heads again.
func (m *Machine) finishRecovery(b *store.Batch, c *FinishRecovery) error {
	if !m.recovery.active() {
		return nil
	}

	if err := m.national.checkBasis(c.Basis); err != nil {
		return err
	}

	if m.recovery.status.NeedsNewEpoch {
		return trust.Refuse(trust.NotReady, "%s", m.recovery.status.Problem)
	}

	if p := m.provinces[m.own]; p != nil && p.missingLog() != nil {
		return trust.Refuse(trust.NotReady, "the log of %s that the national list pins has not been recovered", p.code)
	}

	for _, raw := range c.HighestHeads {
		h, err := head.Read(raw)
		if err != nil {
			return err
		}

		p, err := m.member(h.Province)
		if err != nil {
			return err
		}

		if err := p.raiseMinHead(b, h); err != nil {
			return err
		}
	}

	if p := m.provinces[m.own]; p != nil && p.entry != nil {
		p.heartbeats.lost = true
		if err := p.log.dropAllStaged(b); err != nil { // a source may have stopped halfway
			return err
		}

		if err := p.log.appendUnpublished(b, p.publishedUntil(), math.MaxInt64); err != nil {
			return err
		}
	}

	m.reportLoss(b, c.Mirrors)
	m.recovery.status = nil
	b.Delete(recoveryKey)
	return nil
}

// raiseMinHead takes note of h, the highest head of p that peers presented. For another province,
// the recovery need not wait until h is fetched: h is stored as the minimum, and p's log is not
// used for verdicts until its head has reached it. For the own province h must already be stored,
// and the recovery cannot finish otherwise.
func (p *province) raiseMinHead(b *store.Batch, h *head.Document) error {
	if h.Epoch != p.entry.Epoch || p.entry.InCompromisedEpoch() {
		return nil
	}

	held := reaches(p.head, h)
	if p.local {
		if _, conflict := contradicts(p.head, h); !held || conflict {
			return trust.Refuse(trust.NotReady, "head %d of %s has not been recovered", h.Sequence, h.Province)
		}

		return nil
	}

	if held || reaches(p.minHead, h) {
		return nil
	}

	p.minHead = h
	p.dirty = true
	b.Set(store.MinHeadKey(p.code), h.Raw)
	return nil
}
