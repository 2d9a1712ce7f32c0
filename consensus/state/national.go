package state

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

var nationalKey = store.MetaKey("national") // sequence of the list in force

func (m *Machine) loadNational(v *store.View) error {
	raw, err := v.Load(nationalKey)
	if err != nil || raw == nil {
		return err
	}
	var sequence uint64
	if err := decode(raw, &sequence); err != nil {
		return err
	}
	if m.national, err = loadNational(v, sequence); err != nil {
		return err
	}
	if m.national == nil {
		return fmt.Errorf("the database lacks national list %d", sequence)
	}
	rival, err := v.Load(store.RivalKey())
	m.contested = rival != nil
	return err
}

// loadNational returns nil where the list is not held.
func loadNational(r store.Reader, sequence uint64) (*national.Document, error) {
	raw, err := r.Load(store.NationalKey(sequence))
	if err != nil || raw == nil {
		return nil, err
	}
	d, err := national.ReadProved(raw)
	if err != nil {
		return nil, fault(err)
	}
	return d, nil
}

// adoptNational takes all lists of the command or none. Their signatures, and what they change about the trust lists in force,
// the leader has looked at: both rest on the national list that was in force then.
func (m *Machine) adoptNational(b *store.Batch, c *AdoptNational) error {
	if len(c.Raws) == 0 {
		return nil
	}
	if c.Before != m.nationalDigest() {
		return errMoved
	}
	docs := make([]*national.Document, len(c.Raws))
	for i, raw := range c.Raws {
		var err error
		if docs[i], err = national.ReadProved(raw); err != nil {
			return err
		}
	}
	if m.national != nil && docs[0].Sequence == m.national.Sequence && docs[0].Digest != m.national.Digest {
		return m.contest(b, docs[0])
	}
	last := m.national
	for _, d := range docs {
		if err := checkNational(last, d, c); err != nil {
			return err
		}
		last = d
	}
	lists, err := m.listsUnder(last, c.Findings)
	if err != nil {
		return err
	}
	for _, d := range docs {
		if err := m.adoptOne(b, d); err != nil {
			return err
		}
	}
	for _, code := range m.codes() {
		if l := lists[code]; l != nil {
			m.provinces[code].list = l
			l.putFacts(b)
		}
	}
	m.fillEntries()
	return nil
}

func (m *Machine) nationalDigest() trust.Digest {
	if m.national == nil {
		return trust.Digest{}
	}
	return m.national.Digest
}

func checkNational(last, d *national.Document, c *AdoptNational) error {
	switch {
	case last != nil:
		if err := d.CheckContinues(last); err != nil {
			return err
		}
	case d.Digest != c.Pin:
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, want %s", d.Sequence, d.Digest, c.Pin)
	}
	return d.CheckTime(c.Now, d.Policy.Skew)
}

// listsUnder returns the trust lists in force for which n changes what their findings rest on, with the new ones. It refuses
// as moved where the leader did not find out about one of them, as another list was in force then.
func (m *Machine) listsUnder(n *national.Document, found []NewFindings) (map[trust.Province]*heldList, error) {
	changed := map[trust.Province]*heldList{}
	for _, code := range m.codes() {
		held := m.provinces[code].list
		entry, listed := n.Province(code)
		if held == nil || !listed {
			continue
		}
		grounds := list.Grounds(entry, n.Roots)
		if grounds == held.Grounds {
			continue
		}
		at := slices.IndexFunc(found, func(f NewFindings) bool {
			return f.Province == code && f.List == held.Digest && f.Findings.Grounds == grounds
		})
		if at < 0 {
			return nil, errMoved
		}
		changed[code] = held.under(&found[at].Findings, n.Roots)
	}
	return changed, nil
}

func (m *Machine) adoptOne(b *store.Batch, d *national.Document) error {
	b.Set(store.NationalKey(d.Sequence), d.Raw)
	b.Set(nationalKey, encode(d.Sequence))
	if m.contested {
		m.contested = false
		b.Delete(store.RivalKey())
	}
	m.national = d
	return m.follow(b)
}

// contest keeps a second list with the number of the one in force, which the keys that may sign that number have signed.
// Neither then follows the other.
func (m *Machine) contest(b *store.Batch, d *national.Document) error {
	if !m.contested {
		m.contested = true
		b.Set(store.RivalKey(), d.Raw)
	}
	return trust.Refuse(trust.Equivocation, "a second national list %d, %s, beside %s: both are kept", d.Sequence, d.Digest, m.national.Digest)
}

// follow brings all provinces in line with the national list in force.
func (m *Machine) follow(b *store.Batch) error {
	for i := range m.national.Provinces {
		entry := &m.national.Provinces[i]
		p := m.provinces[entry.Code]
		if p == nil {
			p = newProvince(entry.Code)
			m.provinces[entry.Code] = p
		}
		if entry.Session == p.session {
			continue
		}
		if err := m.startSession(b, p, entry); err != nil {
			return fmt.Errorf("starting session %d of %s: %w", entry.Session, entry.Code, err)
		}
	}
	return nil
}

// fillEntries joins each province with its entry.
func (m *Machine) fillEntries() {
	for _, code := range m.codes() {
		p := m.provinces[code]
		p.entry, p.dirty = nil, true
		if m.national == nil {
			continue
		}
		if entry, ok := m.national.Province(code); ok {
			p.entry = entry
		}
	}
}

// startSession ends what belonged to the old session: the head that waits for its signature, proofs of
// contradiction, staged leaves, and the part of the log beyond the state that the coordinator named. What of that the
// authorities signed for this cluster is appended again, under positions that were never given before.
func (m *Machine) startSession(b *store.Batch, p *province, entry *national.Province) error {
	p.stopMaking(b)
	p.session = entry.Session
	p.pending, p.evidence = nil, nil
	if u := m.unsettled; u != nil && entry.Signer() == m.own && u.Stuck {
		m.setUnsettled(b, registry.Recovering{Since: u.Since, Why: u.Why, NoOtherProvince: u.NoOtherProvince})
	}
	b.Delete(store.PendingKey(p.code))
	b.Delete(store.EvidenceKey(p.code))
	for done := false; !done; {
		var err error
		if done, err = p.dropStaged(b); err != nil {
			return err
		}
	}
	if m.unsettled != nil && entry.Code == m.own {
		p.skipUnknown(m.newest)
	}
	if entry.LogState != nil {
		if err := p.cutLog(b, *entry.LogState, entry.Code == m.own); err != nil {
			return err
		}
		if entry.Code == m.own && m.unsettled == nil { // else it is appended when the cluster has settled
			if err := p.appendAside(b); err != nil {
				return err
			}
		}
	}
	p.save(b)
	return nil
}

// cutLog brings the log back to a state that the coordinator named, and sets aside what an own one has beyond. A foreign
// log that never had that state is fetched anew; the own one is kept as it is, and takes nothing until the coordinator
// has named a state that it has.
func (p *province) cutLog(b *store.Batch, want national.LogState, own bool) error {
	p.diverged = false
	if own {
		if err := p.keepPositions(b); err != nil {
			return err
		}
	}
	if p.logState() == want {
		return nil
	}
	if p.generation == want.Generation && p.tree.Size() > want.Size {
		tree, end, err := p.before(b, want.Size)
		if err != nil {
			return err
		}
		if tree.Root() == want.Root && own {
			return p.setAside(b, want.Size)
		}
		if tree.Root() == want.Root {
			if err := p.dropLeaves(b, want.Size, p.tree.Size()); err != nil {
				return err
			}
			p.tree, p.end = tree, end
			return p.recount(b)
		}
	}
	if own {
		p.diverged = true
		return nil
	}
	p.dropLog(b)
	p.generation = want.Generation
	if err := p.loadCompaction(b); err != nil {
		return err
	}
	return p.recount(b)
}
