package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var nationalSequenceKey = store.MetaKey("national") // sequence of the list in force

// A nationalChain is the state of the chain of national lists.
type nationalChain struct {
	list  *national.Document // the list in force, or nil if there is none yet
	forks []registry.Fork    // append-only: views share its prefixes
}

func (n *nationalChain) load(v *store.View) (err error) {
	var sequence uint64
	found, err := loadOptional(v, nationalSequenceKey, &sequence)
	if err != nil {
		return err
	}

	if !found {
		return nil // no national list has been accepted
	}

	if n.list, err = loadDocument(v, store.NationalListKey(sequence), national.ReadTrusted); err != nil {
		return err
	}

	if n.list == nil {
		return fmt.Errorf("national list %d is missing from the database", sequence)
	}

	_, err = loadOptional(v, forksKey, &n.forks)
	return err
}

func (n *nationalChain) append(b *store.Batch, d *national.Document) {
	b.Set(store.NationalListKey(d.Sequence), d.Raw)
	b.Set(nationalSequenceKey, encode(d.Sequence))
	n.list = d
}

// checkBasis returns errStale unless basis names the national list in force.
func (n *nationalChain) checkBasis(basis VerificationBasis) error {
	if n.list == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	if basis.NationalDigest != n.list.Digest {
		return errStale
	}

	return nil
}

func (n *nationalChain) digest() trust.Digest {
	if n.list == nil {
		return trust.Digest{}
	}

	return n.list.Digest
}

// maxSkew returns how far ahead a signed time may be.
func (n *nationalChain) maxSkew() time.Duration {
	return time.Duration(n.list.Policy.Skew) * time.Second
}

// acceptNationalLists accepts all lists of the command or none. The leader has verified them and
// evaluated the affected trust lists.
func (m *Machine) acceptNationalLists(b *store.Batch, cmd *AcceptNationalLists) error {
	if len(cmd.Envelopes) == 0 {
		return nil
	}

	if cmd.PreviousDigest != m.nationalChain.digest() {
		return errStale
	}

	docs := make([]*national.Document, len(cmd.Envelopes))
	for i, raw := range cmd.Envelopes {
		var err error
		if docs[i], err = national.ReadTrusted(raw); err != nil {
			return err
		}
	}

	fork, err := FindFork(b, m.nationalChain.list, docs[0])
	if err != nil {
		return err
	}

	if fork != nil { // rule N11 of docs/spec.md
		return m.nationalChain.recordFork(b, fork, docs[0])
	}

	latestList := m.nationalChain.list
	for _, d := range docs {
		if err := checkNationalList(latestList, d, cmd); err != nil {
			return err
		}

		latestList = d
	}

	trustLists, err := affectedTrustLists(b, m.sortedProvinces, latestList, cmd.Findings)
	if err != nil {
		return err
	}

	for _, d := range docs {
		if err := m.rollBackCompromised(b, d); err != nil {
			return err
		}

		m.nationalChain.append(b, d)
		if err := m.reconcileProvinces(b); err != nil {
			return err
		}
	}

	for _, p := range m.sortedProvinces {
		p.setNationalEntry(latestList)

		// A list that a rollback has dropped stays dropped. In a compromised epoch, trustList is
		// the pinned list.
		trustList := trustLists[p.code]
		if trustList != nil && (p.list != nil || p.nationalEntry.InCompromisedEpoch()) {
			p.list = trustList
			trustList.putFacts(b)
		}

		if err := restorePinnedHead(b, p); err != nil {
			return err
		}
	}

	return m.recoverMissingLog(b, cmd.Now)
}

// checkNationalList checks that next follows prev or, if prev is nil, that next is the pinned list
// (rule N5 of docs/spec.md). It also checks that next is not dated in the future (N10).
func checkNationalList(prev, next *national.Document, cmd *AcceptNationalLists) error {
	switch {
	case prev != nil:
		if err := next.CheckFollowsTrusted(prev); err != nil {
			return err
		}
	case next.Digest != cmd.Pin:
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, expected %s",
			next.Sequence, next.Digest, cmd.Pin)
	}

	return next.CheckNotFromFuture(cmd.Now, next.Policy.Skew)
}

// affectedTrustLists returns the trust lists that nationalList affects, with their new findings. It
// returns errStale if the findings for any of them are missing.
func affectedTrustLists(
	r storeReader,
	provinces []*province,
	nationalList *national.Document,
	findings []UpdatedFindings,
) (map[trust.Province]*storedList, error) {
	affectedLists := map[trust.Province]*storedList{}
	for _, p := range provinces {
		code := p.code
		trustList := p.list
		entry, listed := nationalList.Province(code)
		if !listed {
			continue
		}

		revertsToPinned := entry.InCompromisedEpoch() &&
			(trustList == nil || trustList.Digest != entry.Compromised.TrustList)
		if revertsToPinned {
			var err error
			if trustList, err = loadPinnedList(r, entry); err != nil {
				return nil, err
			}
		}

		inputDigest := list.InputDigest(entry, nationalList.Roots)
		if trustList == nil || inputDigest == trustList.InputDigest {
			continue
		}

		i := slices.IndexFunc(findings, func(f UpdatedFindings) bool {
			return f.Province == code && f.ListDigest == trustList.Digest && f.Findings.InputDigest == inputDigest
		})
		if i < 0 {
			return nil, errStale
		}

		affectedLists[code] = trustList.withFindings(&findings[i].Findings, nationalList.Roots)
	}

	return affectedLists, nil
}

// reconcileProvinces adds the provinces and starts the epochs that are new in the national list.
func (m *Machine) reconcileProvinces(b *store.Batch) error {
	for i := range m.nationalChain.list.Provinces {
		entry := &m.nationalChain.list.Provinces[i]
		p := m.provinces[entry.Code]
		if p == nil {
			p = m.addProvince(entry.Code)
		}

		if entry.Epoch == p.epoch {
			continue
		}

		if err := m.startEpoch(b, p, entry); err != nil {
			return fmt.Errorf("starting epoch %d of %s: %w", entry.Epoch, entry.Code, err)
		}
	}

	return nil
}

// setNationalEntry links the province to its entry in the national list n.
func (p *province) setNationalEntry(n *national.Document) {
	p.nationalEntry, _ = n.Province(p.code)
	p.dirty = true
}

// startEpoch drops the old epoch's pending head, evidence and staged leaves, and rewinds the log to
// the state in entry. Batches removed from this province's own log are appended again.
func (m *Machine) startEpoch(b *store.Batch, p *province, entry *national.Province) error {
	p.epoch = entry.Epoch
	p.heartbeats.mayHaveLostBatches = true
	if status := m.recovery.status; status != nil && p.isLocal && status.NeedsNewEpoch {
		// The recovery has waited for this epoch, and continues without NeedsNewEpoch and Problem.
		m.recovery.setStatus(b, registry.Recovery{
			StartedAt:        status.StartedAt,
			Reason:           status.Reason,
			NoOtherProvince:  status.NoOtherProvince,
			SkippedProvinces: status.SkippedProvinces,
			InitialExtent:    status.InitialExtent,
		})
	}

	if err := dropPendingData(b, p); err != nil {
		return err
	}

	if m.recovery.isActive() && p.isLocal {
		p.log.skipLostPositions(m.latestTime)
	}

	if entry.LogState == nil { // only in the first epoch
		return nil
	}

	if p.isLocal {
		return m.restartLocalLog(b, p, *entry.LogState)
	}

	return p.log.rewind(b, *entry.LogState)
}

// restartLocalLog brings the local log to the state at which an epoch starts, and appends the
// batches beyond it again.
func (m *Machine) restartLocalLog(b *store.Batch, p *province, start national.LogState) error {
	if err := p.prepareLogForEpoch(b, start); err != nil {
		return err
	}

	if err := p.log.rewindLocal(b, start); err != nil {
		return err
	}

	if m.recovery.isActive() || p.log.diverged {
		return nil // finishRecovery or a later epoch appends the saved batches
	}

	// A leaf that kept a future time from a wrong clock would date the new epoch's heads in the
	// future too.
	return p.log.appendUnpublished(b, p.lastSignedHeadTime(), m.latestTime)
}

// dropPendingData drops the pending head, the current evidence and the staged leaves.
func dropPendingData(b *store.Batch, p *province) error {
	p.pendingHead = nil
	p.equivocation = nil
	p.dirty = true
	b.Delete(store.PendingHeadKey(p.code))
	b.Delete(store.EvidenceKey(p.code))
	return p.log.dropAllStaged(b)
}
