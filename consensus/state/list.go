package state

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

func (m *Machine) publishList(b *store.Batch, c *PublishList) error {
	if err := m.checkBasis(c.Basis); err != nil {
		return err
	}
	if c.New == nil {
		return errMoved // no leader proposes a list that it has not evaluated
	}
	d := &c.New.Facts.Summary
	entry, p, err := m.local(d.Province)
	if err != nil {
		return err
	}
	if d.Session != entry.Session {
		return trust.Refuse(trust.WrongSession, "trust list of %s in session %d, want %d", d.Province, d.Session, entry.Session)
	}
	if p.list != nil && p.list.Digest == d.Digest {
		m.keepSigned(b, p, c.Raw, c.New)
		return nil
	}
	if err := m.checkSettled(); err != nil {
		return err
	}
	if err := c.New.check(b, p); err != nil {
		return err
	}
	if p.list != nil {
		if err := d.CheckFollows(&p.list.Summary); err != nil {
			return err
		}
	}
	if c.New.Forgets != "" {
		return trust.Refuse(trust.WrongSuccession, "%s", c.New.Forgets)
	}
	if err := d.CheckTime(c.Now, m.national.Policy.Skew); err != nil {
		return err
	}
	size := p.tree.Size()
	if n := c.New.Counted; n != nil {
		size = n.Size // leaves that came since were verified when they came
	}
	if err := checkVerified(c.Basis, size, c.Verified); err != nil {
		return err
	}
	if err := p.setVerified(b, c.Verified); err != nil {
		return err
	}
	return m.takeList(b, p, c.Raw, c.New)
}

// check refuses as moved what was compared with another list than the one in force, or counted of another log.
func (n *NewList) check(r store.Reader, p *province) error {
	var held trust.Digest
	if p.list != nil {
		held = p.list.Digest
	}
	if n == nil || n.Before != held {
		return errMoved
	}
	return n.Counted.check(r, p)
}

// takeList puts a list in force that every check has passed. What a province signed is taken as it is, but that an anchor
// vanished, or a key, changes answers about the past: it is shown until a list has all of it again.
func (m *Machine) takeList(b *store.Batch, p *province, raw []byte, n *NewList) error {
	if p.next != nil && p.next.local { // what may go is judged under the list in force
		p.stopMaking(b)
	}
	p.shrunk, p.keeper = n.Shrunk, n.Keeper
	p.list = hold(raw, &n.Facts, m.national.Roots)
	p.list.put(b)
	p.save(b)
	if err := p.takeCount(b, n.Counted); err != nil {
		return err
	}
	p.keepCount(b)
	return nil
}

// keepSigned takes another copy of the list in force, when too few of the keys that signed the one held are listed any more and
// enough of this one's are. A digest says nothing of signatures: who handed the list on may have left some out, and
// clusters must not differ for ever by the copy that came first.
func (m *Machine) keepSigned(b *store.Batch, p *province, raw []byte, n *NewList) {
	if !p.list.ListKeysRevoked || n.Facts.Findings.ListKeysRevoked {
		return
	}
	p.list, p.dirty = hold(raw, &n.Facts, m.national.Roots), true
	p.list.put(b)
}

// checkVerified refuses as moved when the leaves among which the proposer looked for those that a new list makes
// verifiable are not the first size leaves.
func checkVerified(basis Basis, size uint64, indexes []uint64) error {
	if basis.Size != size {
		return errMoved
	}
	return checkIndexes(indexes, basis.Size)
}
