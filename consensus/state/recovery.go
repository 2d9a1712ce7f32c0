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
//     cluster signed and lacks (recoverIfHeadLost), or when the national list pins more of the
//     local log than is stored (recoverMissingLog).
//  2. Leaves beyond the last stored head leave the log and are saved as unpublished, because the
//     lost heads may cover other leaves at those indexes (startRecovery).
//  3. The cluster accepts its own lost heads and leaves from peers, with the checks for those of
//     any other province.
//  4. Once it holds the highest local head that any peer has, it appends the saved leaves again and
//     resumes signing (finishRecovery).
//
// What the cluster acknowledged after the backup and never published cannot be recovered; loss.go
// reports that period.

var recoveryKey = store.MetaKey("unsettled")

// recoveryRecord is the stored form of registry.Recovery.
type recoveryRecord struct {
	_                  struct{} `cbor:",toarray"`
	StartedAt          trust.Time
	Reason             string
	NoOtherProvince    bool
	AbandonedProvinces []trust.Province
	Problem            string
	Stuck              bool
	InitialExtent      registry.Extent
}

// MarkRecovering marks a restored database as recovering. It writes to the database directly,
// before Raft starts, so that the cluster never runs without the flag. noOtherProvince is the
// operator's statement that no other province has its data, so the recovery need not wait for any.
// v is a view of the restored database.
func MarkRecovering(b *store.Batch, v *registry.View, startedAt trust.Time, reason string, noOtherProvince bool) error {
	status := registry.Recovery{StartedAt: startedAt, Reason: reason, NoOtherProvince: noOtherProvince}
	if noOtherProvince { // like giving up on the local province, this shows in the report
		status.SkippedProvinces = []trust.Province{v.LocalProvince}
	}

	return new(recoveryState).begin(b, status, v.Provinces[v.LocalProvince])
}

// recoveryState tracks whether the cluster is recovering.
type recoveryState struct {
	status     *registry.Recovery // nil if not recovering. Views share it, so it is never modified
	lossReport *registry.Loss     // likewise
}

func (r *recoveryState) load(v *store.View) error {
	var record recoveryRecord
	found, err := loadOptional(v, recoveryKey, &record)
	if err != nil {
		return err
	}

	if found {
		r.status = &registry.Recovery{
			StartedAt:        record.StartedAt,
			Reason:           record.Reason,
			NoOtherProvince:  record.NoOtherProvince,
			SkippedProvinces: record.AbandonedProvinces,
			Problem:          record.Problem,
			NeedsNewEpoch:    record.Stuck,
			InitialExtent:    record.InitialExtent,
		}
	}

	var loss registry.Loss
	found, err = loadOptional(v, lossReportKey, &loss)
	if err != nil {
		return err
	}

	if found {
		r.lossReport = &loss
	}

	return nil
}

func (r *recoveryState) begin(b *store.Batch, status registry.Recovery, localProvince *registry.Province) error {
	if err := prepareLossReport(b, &status, localProvince); err != nil {
		return err
	}

	r.setStatus(b, status)
	return nil
}

func (r *recoveryState) isActive() bool { return r.status != nil }

func (r *recoveryState) setStatus(b *store.Batch, status registry.Recovery) {
	r.status = &status
	b.Set(recoveryKey, encode(recoveryRecord{
		StartedAt:          status.StartedAt,
		Reason:             status.Reason,
		NoOtherProvince:    status.NoOtherProvince,
		AbandonedProvinces: status.SkippedProvinces,
		Problem:            status.Problem,
		Stuck:              status.NeedsNewEpoch,
		InitialExtent:      status.InitialExtent,
	}))
}

// checkInactive returns NotReady during recovery.
func (r *recoveryState) checkInactive() error {
	if !r.isActive() {
		return nil
	}

	return trust.Refuse(trust.NotReady, "the cluster is recovering: %s", r.status.Reason)
}

// provinceForUpdate returns the province for which a received head or leaves may be stored.
// Normally that is any province but the local one. A recovering cluster also takes its own data
// back, but only once its unpublished leaves have been moved out of the log: the received leaves
// continue the last head, and may differ from them.
func (m *Machine) provinceForUpdate(code trust.Province) (*province, error) {
	if !m.recovery.isActive() {
		return m.requireForeign(code)
	}

	p, err := m.listedProvince(code)
	if err != nil {
		return p, err
	}

	if p.isLocal && p.log.tree.Size() != p.pinnedLogSize() {
		return p, trust.Refuse(trust.NotReady,
			"the leaves of %s beyond its last head have not been moved out of the log yet", code)
	}

	return p, nil
}

// checkMinHead rejects a head that is older than, or contradicts, the highest head of the province
// that peers presented during a recovery. A restore also rolls back the copies of other provinces'
// heads. Without this check, a peer could then replay a head that is newer than the backup and
// still lacks a revocation that this cluster once knew.
func (p *province) checkMinHead(h *head.Document) error {
	if p.minHead == nil || p.minHead.Epoch != h.Epoch || p.minHead.Digest == h.Digest {
		return nil
	}

	if reason, conflict := head.Contradicts(p.minHead, h); conflict {
		return trust.Refuse(trust.Equivocation, "%s: %s", p.code, reason)
	}

	if h.Sequence < p.minHead.Sequence {
		return trust.Refuse(trust.Rollback, "head %d of %s is older than head %d, which was seen earlier",
			h.Sequence, p.code, p.minHead.Sequence)
	}

	return nil
}

// startRecovery begins a recovery if the cluster has lost cmd.Head. The leader also proposes it
// without a head while a recovery runs. It then records what the recovery waits for, so that every
// node can report it, and moves unpublished leaves out of the log. Once Stuck is set, later rounds
// cannot clear it: a peer that stops presenting a conflicting head does not undo the conflict.
func (m *Machine) startRecovery(b *store.Batch, cmd *StartRecovery) error {
	if cmd.Head != nil && !m.recovery.isActive() {
		if err := m.recoverIfHeadLost(b, cmd); err != nil {
			return err
		}
	}

	if !m.recovery.isActive() {
		return nil
	}

	if status := *m.recovery.status; !status.NeedsNewEpoch && (status.Problem != cmd.Problem || cmd.Stuck) {
		status.Problem = cmd.Problem
		status.NeedsNewEpoch = cmd.Stuck
		m.recovery.setStatus(b, status)
	}

	if p := m.provinces[m.localProvince]; p != nil && p.nationalEntry != nil {
		return p.log.moveToUnpublished(b, p.pinnedLogSize())
	}

	return nil
}

// recoverIfHeadLost begins a recovery if the cluster lacks cmd.Head, a head of its own whose
// signature the leader has verified. It repeats the leader's comparison with the stored head,
// because that head may have advanced between the leader's check and this entry.
func (m *Machine) recoverIfHeadLost(b *store.Batch, cmd *StartRecovery) error {
	if err := m.nationalChain.checkBasis(cmd.Basis); err != nil {
		return err
	}

	peerHead, err := head.Read(cmd.Head)
	if err != nil {
		return err
	}

	p, err := m.requireLocal(peerHead.Province)
	if err != nil {
		return err
	}

	if peerHead.Epoch != p.nationalEntry.Epoch {
		return trust.Refuse(trust.WrongEpoch, "the head of %s belongs to epoch %d, expected epoch %d",
			peerHead.Province, peerHead.Epoch, p.nationalEntry.Epoch)
	}

	if hasReachedHead(p.head, peerHead) {
		if _, conflict := head.Contradicts(p.head, peerHead); !conflict {
			return nil // stored meanwhile, or superseded
		}
	}

	return m.recovery.begin(b, registry.Recovery{
		StartedAt: cmd.Now,
		Reason: fmt.Sprintf("a peer has head %d of %s, which this cluster signed and has lost",
			peerHead.Sequence, peerHead.Province),
	}, m.localProvinceView())
}

// hasReachedHead reports whether current, which may be nil, has the epoch of target and at least
// its sequence number.
func hasReachedHead(current, target *head.Document) bool {
	return current != nil && current.Epoch == target.Epoch && current.Sequence >= target.Sequence
}

// giveUpOnProvince records that the recovery no longer waits for a province. Only an operator can
// decide that, because the province may hold the only copy of a published revocation.
func giveUpOnProvince(m *Machine, b *store.Batch, cmd *GiveUp) error {
	if _, err := m.listedProvince(cmd.Province); err != nil && cmd.Province != m.localProvince {
		return err
	}

	if !m.recovery.isActive() {
		return trust.Refuse(Conflict, "the cluster is not recovering")
	}

	if status := *m.recovery.status; !slices.Contains(status.SkippedProvinces, cmd.Province) {
		status.SkippedProvinces = append(slices.Clip(status.SkippedProvinces), cmd.Province)
		m.recovery.setStatus(b, status)
	}

	return nil
}

// finishRecovery ends a recovery. cmd has the highest head of each province that any peer
// presented. The local province's head must be stored by now, because signing its sequence number
// again would be equivocation. Those of other provinces become minimum heads, below which none is
// accepted.
//
// It then appends the batches that the backup had not yet published, unless the recovered log
// contains them, and stores a report of what may be lost for the operator to acknowledge. From the
// next entry on the cluster accepts writes and signs heads again.
func (m *Machine) finishRecovery(b *store.Batch, cmd *FinishRecovery) error {
	if !m.recovery.isActive() {
		return nil
	}

	if err := m.nationalChain.checkBasis(cmd.Basis); err != nil {
		return err
	}

	if m.recovery.status.NeedsNewEpoch {
		return trust.Refuse(trust.NotReady, "%s", m.recovery.status.Problem)
	}

	if p := m.provinces[m.localProvince]; p != nil && p.missingPinnedLog() != nil {
		return trust.Refuse(trust.NotReady, "the log of %s that the national list pins has not been recovered", p.code)
	}

	for _, raw := range cmd.HighestHeads {
		h, err := head.Read(raw)
		if err != nil {
			return err
		}

		p, err := m.listedProvince(h.Province)
		if err != nil {
			return err
		}

		if err := p.raiseMinHead(b, h); err != nil {
			return err
		}
	}

	if p := m.provinces[m.localProvince]; p != nil && p.nationalEntry != nil {
		p.heartbeats.mayHaveLostBatches = true
		if err := p.log.dropAllStaged(b); err != nil { // a source may have stopped halfway
			return err
		}

		if err := p.log.appendUnpublished(b, p.lastSignedHeadTime(), math.MaxInt64); err != nil {
			return err
		}
	}

	m.storeLossReport(b, cmd.Mirrors)
	m.recovery.status = nil
	b.Delete(recoveryKey)
	return nil
}

// raiseMinHead takes note of h, the highest head of p that peers presented. For another province,
// the recovery need not wait until h is fetched: h is stored as the minimum, and p's log is not
// used for verdicts until its head has reached it. For the local province h must already be stored,
// and the recovery cannot finish otherwise.
func (p *province) raiseMinHead(b *store.Batch, h *head.Document) error {
	if h.Epoch != p.nationalEntry.Epoch || p.nationalEntry.InCompromisedEpoch() {
		return nil
	}

	isStored := hasReachedHead(p.head, h)
	if p.isLocal {
		if _, conflict := contradicts(p.head, h); !isStored || conflict {
			return trust.Refuse(trust.NotReady, "head %d of %s has not been recovered", h.Sequence, h.Province)
		}

		return nil
	}

	if isStored || hasReachedHead(p.minHead, h) {
		return nil
	}

	p.minHead = h
	p.dirty = true
	b.Set(store.MinHeadKey(p.code), h.Raw)
	return nil
}
