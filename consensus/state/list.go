package state

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
)

func (m *Machine) publishList(b *store.Batch, c *PublishList) error {
	if c.New == nil {
		return errMoved // no leader proposes a list that it has not evaluated
	}
	d := &c.New.Facts.Summary
	p, err := m.local(d.Province)
	if err != nil {
		return err
	}
	if d.Session != p.entry.Session {
		return trust.Refuse(trust.WrongSession, "trust list of %s in session %d, want %d", d.Province, d.Session, p.entry.Session)
	}
	if p.list != nil && p.list.Digest == d.Digest {
		p.keepSigned(b, c.Raw, c.New, m.national.list.Roots)
		return nil
	}
	if err := m.recovery.check(); err != nil {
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
	if err := d.CheckTime(c.Now, m.national.list.Policy.Skew); err != nil {
		return err
	}
	size := p.log.tree.Size()
	if n := c.New.Counted; n != nil {
		size = n.Size // leaves that came since were verified when they came
	}
	if err := checkVerified(c.Basis, size, c.Verified); err != nil {
		return err
	}
	if err := p.log.setVerified(b, c.Verified); err != nil {
		return err
	}
	return p.takeList(b, c.Raw, c.New, m.national.list.Roots)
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
	return p.log.checkCounted(r, n.Counted)
}

// takeList puts a list in force that every check has passed. What a province signed is taken as it is, but that an anchor
// vanished, or a key, changes answers about the past: it is shown until a list has all of it again.
func (p *province) takeList(b *store.Batch, raw []byte, n *NewList, roots []*certs.Certificate) error {
	if p.log.next != nil && p.log.next.local { // what may go is judged under the list in force
		p.log.stopMaking(b)
	}
	p.shrunk, p.keeper = n.Shrunk, n.Keeper
	p.list = hold(raw, &n.Facts, roots)
	p.list.put(b)
	p.log.tally.facts, p.dirty = &n.Facts, true
	if err := p.log.takeCount(b, n.Counted); err != nil {
		return err
	}
	p.log.keepCount(b)
	return nil
}

// keepSigned takes another copy of the list in force, when too few of the keys that signed the one held are listed any more and
// enough of this one's are. A digest says nothing of signatures: who handed the list on may have left some out, and
// clusters must not differ for ever by the copy that came first.
func (p *province) keepSigned(b *store.Batch, raw []byte, n *NewList, roots []*certs.Certificate) {
	if !p.list.ListKeysRevoked || n.Facts.Findings.ListKeysRevoked {
		return
	}
	p.list, p.dirty = hold(raw, &n.Facts, roots), true
	p.list.put(b)
}
