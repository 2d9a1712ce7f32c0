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

// A recovering cluster may have lost data that it published. It accepts no events or lists and signs nothing. It accepts its own heads
// and leaves from peers like foreign ones, and then continues after the highest head.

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

// MarkRecovering marks a restored database before its cluster starts. noPeers is the operator's statement that no other province has
// its data. v shows that database.
func MarkRecovering(b *store.Batch, v *registry.View, since trust.Time, why string, noPeers bool) error {
	return new(recovery).begin(b, registry.Recovering{Since: since, Why: why, NoOtherProvince: noPeers}, v.Provinces[v.Own])
}

// recovery tracks whether the cluster is recovering.
type recovery struct {
	status *registry.Recovering // nil: not recovering. Views share it, so it is never modified
	loss   *registry.Loss       // likewise
}

func (r *recovery) load(v *store.View) error {
	var u recoveryRecord
	found, err := loadOptional(v, recoveryKey, &u)
	if found {
		r.status = &registry.Recovering{
			Since: u.Since, Why: u.Why, NoOtherProvince: u.NoOtherProvince, Without: u.Without, Problem: u.Problem, Stuck: u.Stuck, From: u.From,
		}
	}
	if err != nil {
		return err
	}
	var l registry.Loss
	if found, err = loadOptional(v, lossKey, &l); found {
		r.loss = &l
	}
	return err
}

func (r *recovery) begin(b *store.Batch, u registry.Recovering, own *registry.Province) error {
	err := beginLoss(b, &u, own)
	r.set(b, u)
	return err
}

func (r *recovery) active() bool { return r.status != nil }

func (r *recovery) set(b *store.Batch, u registry.Recovering) {
	r.status = &u
	b.Set(recoveryKey, encode(recoveryRecord{
		Since: u.Since, Why: u.Why, NoOtherProvince: u.NoOtherProvince, Without: u.Without, Problem: u.Problem, Stuck: u.Stuck, From: u.From,
	}))
}

// check returns NotReady during recovery.
func (r *recovery) check() error {
	if !r.active() {
		return nil
	}
	return trust.Refuse(trust.NotReady, "the cluster is recovering: %s", r.status.Why)
}

// acceptableProvince is like foreign. During recovery it also accepts the own province once its unpublished leaves have been moved out of the log.
func (m *Machine) acceptableProvince(code trust.Province) (*province, error) {
	if !m.recovery.active() {
		return m.foreign(code)
	}
	p, err := m.member(code)
	if err == nil && p.local && p.log.tree.Size() != p.headSize() {
		err = trust.Refuse(trust.NotReady, "the leaves of %s beyond its last head have not been moved out of the log yet", code)
	}
	return p, err
}

// checkMinHead rejects a head that contradicts, or is below, the highest head seen during recovery.
func (p *province) checkMinHead(h *head.Document) error {
	if p.minHead == nil || p.minHead.Epoch != h.Epoch || p.minHead.Digest == h.Digest {
		return nil
	}
	if why, yes := head.Contradicts(p.minHead, h); yes {
		return trust.Refuse(trust.Equivocation, "%s: %s", p.code, why)
	}
	if h.Sequence < p.minHead.Sequence {
		return trust.Refuse(trust.Rollback, "head %d of %s, below %d, which was seen before", h.Sequence, p.code, p.minHead.Sequence)
	}
	return nil
}

// startRecovery starts recovery if the cluster has lost c.Head. During recovery it records the progress and sets unpublished leaves
// aside.
func (m *Machine) startRecovery(b *store.Batch, c *StartRecovery) error {
	if c.Head != nil && !m.recovery.active() {
		if err := m.checkLost(b, c); err != nil {
			return err
		}
	}
	if !m.recovery.active() {
		return nil
	}
	if u := *m.recovery.status; !u.Stuck && (u.Problem != c.Problem || c.Stuck) {
		u.Problem, u.Stuck = c.Problem, c.Stuck
		m.recovery.set(b, u)
	}
	if p := m.provinces[m.own]; p != nil && p.entry != nil {
		return p.log.saveUnpublished(b, p.headSize())
	}
	return nil
}

// checkLost marks the cluster as recovering if it lacks c.Head, a verified head of its own.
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
	if p.head != nil && p.head.Epoch == h.Epoch && p.head.Sequence >= h.Sequence {
		if _, conflict := head.Contradicts(p.head, h); !conflict {
			return nil // stored meanwhile, or superseded
		}
	}
	return m.recovery.begin(b, registry.Recovering{
		Since: c.Now, Why: fmt.Sprintf("a peer has head %d of %s, which this cluster signed and has lost", h.Sequence, h.Province),
	}, m.ownView())
}

func giveUp(m *Machine, b *store.Batch, c *GiveUp) error {
	if _, err := m.member(c.Province); err != nil && c.Province != m.own {
		return err
	}
	if !m.recovery.active() {
		return trust.Refuse(Conflict, "the cluster is not recovering")
	}
	if u := *m.recovery.status; !slices.Contains(u.Without, c.Province) {
		u.Without = append(slices.Clip(u.Without), c.Province)
		m.recovery.set(b, u)
	}
	return nil
}

// finishRecovery raises the minimum heads to the heads that peers have, and appends the leaves that were saved as unpublished.
func (m *Machine) finishRecovery(b *store.Batch, c *FinishRecovery) error {
	if !m.recovery.active() {
		return nil
	}
	if err := m.national.checkBasis(c.Basis); err != nil {
		return err
	}
	if m.recovery.status.Stuck {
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
		for done := false; !done; { // a source may have stopped halfway
			var err error
			if done, err = p.log.dropStaged(b); err != nil {
				return err
			}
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

// raiseMinHead makes a foreign head the minimum head. An own head must already be accepted, or recovery cannot finish.
func (p *province) raiseMinHead(b *store.Batch, h *head.Document) error {
	if h.Epoch != p.entry.Epoch || p.entry.InCompromisedEpoch() {
		return nil
	}
	held := p.head != nil && p.head.Epoch == h.Epoch && p.head.Sequence >= h.Sequence
	if p.local {
		if _, conflict := contradicts(p.head, h); !held || conflict {
			return trust.Refuse(trust.NotReady, "head %d of %s has not been recovered", h.Sequence, h.Province)
		}
		return nil
	}
	if held || p.minHead != nil && p.minHead.Epoch == h.Epoch && p.minHead.Sequence >= h.Sequence {
		return nil
	}
	p.minHead, p.dirty = h, true
	b.Set(store.MinHeadKey(p.code), h.Raw)
	return nil
}
