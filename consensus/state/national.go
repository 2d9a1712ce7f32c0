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

var nationalKey = store.MetaKey("national") // sequence of the list in force

// A nationalChain is the state of the chain of national lists.
type nationalChain struct {
	list  *national.Document // in force; nil: none yet
	forks []registry.Fork    // append-only: views share its prefixes
}

func (n *nationalChain) load(v *store.View) (err error) {
	var sequence uint64
	if found, err := loadOptional(v, nationalKey, &sequence); err != nil || !found {
		return err
	}

	if n.list, err = loadDocument(v, store.NationalKey(sequence), national.ReadTrusted); err != nil {
		return err
	}

	if n.list == nil {
		return fmt.Errorf("the database lacks national list %d", sequence)
	}

	_, err = loadOptional(v, forksKey, &n.forks)
	return err
}

func (n *nationalChain) append(b *store.Batch, d *national.Document) {
	b.Set(store.NationalKey(d.Sequence), d.Raw)
	b.Set(nationalKey, encode(d.Sequence))
	n.list = d
}

// checkBasis returns errStale unless b names the national list in force.
func (n *nationalChain) checkBasis(b Basis) error {
	if n.list == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	if b.National != n.list.Digest {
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

// skew returns how far ahead a signed time may be.
func (n *nationalChain) skew() time.Duration { return time.Duration(n.list.Policy.Skew) * time.Second }

// acceptNational accepts all lists of the command or none. The leader has verified them and
// evaluated the affected trust lists.
func (m *Machine) acceptNational(b *store.Batch, c *AcceptNational) error {
	if len(c.Raws) == 0 {
		return nil
	}

	if c.Before != m.national.digest() {
		return errStale
	}

	docs := make([]*national.Document, len(c.Raws))
	for i, raw := range c.Raws {
		var err error
		if docs[i], err = national.ReadTrusted(raw); err != nil {
			return err
		}
	}

	fork, err := FindFork(b, m.national.list, docs[0])
	if err != nil {
		return err
	}

	if fork != nil { // rule N11 of docs/spec.md
		return m.national.recordFork(b, fork, docs[0])
	}

	last := m.national.list
	for _, d := range docs {
		if err := checkNational(last, d, c); err != nil {
			return err
		}

		last = d
	}

	lists, err := listsUnder(b, m.order, last, c.Findings)
	if err != nil {
		return err
	}

	for _, d := range docs {
		if err := m.rollBackCompromised(b, d); err != nil {
			return err
		}

		m.national.append(b, d)
		if err := m.follow(b); err != nil {
			return err
		}
	}

	for _, p := range m.order {
		p.setEntry(last)

		// A list that a rollback has dropped stays dropped. In a compromised epoch, l is the pinned one.
		if l := lists[p.code]; l != nil && (p.list != nil || p.entry.InCompromisedEpoch()) {
			p.list = l
			l.putFacts(b)
		}

		if err := restorePinned(b, p); err != nil {
			return err
		}
	}

	return m.recoverMissingLog(b, c.Now)
}

// checkNational checks that d follows last or, without last, is the pinned list (rule N5 of
// docs/spec.md), and that it is not from the future (N10).
func checkNational(last, d *national.Document, c *AcceptNational) error {
	switch {
	case last != nil:
		if err := d.CheckFollowsTrusted(last); err != nil {
			return err
		}
	case d.Digest != c.Pin:
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, want %s", d.Sequence, d.Digest, c.Pin)
	}

	return d.CheckTime(c.Now, d.Policy.Skew)
}

// listsUnder returns the trust lists that n affects, with their new findings. It returns errStale
// if the findings for one are missing.
func listsUnder(
	r store.Reader,
	provinces []*province,
	n *national.Document,
	found []NewFindings,
) (map[trust.Province]*storedList, error) {
	changed := map[trust.Province]*storedList{}
	for _, p := range provinces {
		code := p.code
		held := p.list
		entry, listed := n.Province(code)
		if !listed {
			continue
		}

		revertsToPinned := entry.InCompromisedEpoch() && (held == nil || held.Digest != entry.Compromised.TrustList)
		if revertsToPinned {
			var err error
			if held, err = pinnedList(r, entry); err != nil {
				return nil, err
			}
		}

		input := list.InputDigest(entry, n.Roots)
		if held == nil || input == held.InputDigest {
			continue
		}

		at := slices.IndexFunc(found, func(f NewFindings) bool {
			return f.Province == code && f.List == held.Digest && f.Findings.InputDigest == input
		})
		if at < 0 {
			return nil, errStale
		}

		changed[code] = held.under(&found[at].Findings, n.Roots)
	}

	return changed, nil
}

// follow adds the provinces and starts the epochs that are new in the national list.
func (m *Machine) follow(b *store.Batch) error {
	for i := range m.national.list.Provinces {
		entry := &m.national.list.Provinces[i]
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

// setEntry links the province to its entry in the national list n.
func (p *province) setEntry(n *national.Document) {
	p.entry, _ = n.Province(p.code)
	p.dirty = true
}

// startEpoch drops the old epoch's pending head, evidence and staged leaves, and rewinds the log to
// the state in entry. Batches removed from this province's own log are appended again.
func (m *Machine) startEpoch(b *store.Batch, p *province, entry *national.Province) error {
	p.epoch = entry.Epoch
	p.heartbeats.lost = true
	if u := m.recovery.status; u != nil && p.local && u.NeedsNewEpoch {
		// The recovery has waited for this epoch, and continues without Stuck and Problem.
		m.recovery.set(b, registry.Recovery{
			StartedAt:        u.StartedAt,
			Reason:           u.Reason,
			NoOtherProvince:  u.NoOtherProvince,
			SkippedProvinces: u.SkippedProvinces,
			InitialExtent:    u.InitialExtent,
		})
	}

	if err := dropUnaccepted(b, p); err != nil {
		return err
	}

	if m.recovery.active() && p.local {
		p.log.skipUnknown(m.newest)
	}

	if entry.LogState == nil { // only in the first epoch
		return nil
	}

	if p.local {
		return m.restartOwnLog(b, p, *entry.LogState)
	}

	return p.log.rewind(b, *entry.LogState)
}

// restartOwnLog brings the own log to the state at which an epoch starts, and appends the batches
// beyond it again.
func (m *Machine) restartOwnLog(b *store.Batch, p *province, start national.LogState) error {
	if err := p.approach(b, start); err != nil {
		return err
	}

	if err := p.log.rewindOwn(b, start); err != nil {
		return err
	}

	if m.recovery.active() || p.log.diverged {
		return nil // finishRecovery or a later epoch appends them
	}

	// A leaf that kept a future time from a wrong clock would date the new epoch's heads in the
	// future too.
	return p.log.appendUnpublished(b, p.publishedUntil(), m.newest)
}

// dropUnaccepted drops the pending head, the current evidence and the staged leaves.
func dropUnaccepted(b *store.Batch, p *province) error {
	p.pending = nil
	p.evidence = nil
	p.dirty = true
	b.Delete(store.PendingKey(p.code))
	b.Delete(store.EvidenceKey(p.code))
	return p.log.dropAllStaged(b)
}
