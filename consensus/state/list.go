package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func (m *Machine) publishList(b *store.Batch, c *PublishList) error {
	if c.New == nil {
		return errStale // a leader always evaluates a list before proposing it
	}

	d := &c.New.Facts.Summary
	p, err := m.local(d.Province)
	if err != nil {
		return err
	}

	if d.Epoch != p.entry.Epoch {
		return trust.Refuse(trust.WrongEpoch, "trust list of %s in epoch %d, want %d",
			d.Province, d.Epoch, p.entry.Epoch)
	}

	if p.list != nil && p.list.Digest == d.Digest {
		p.replaceEnvelope(b, c.Raw, c.New, m.national.list.Roots)
		return nil
	}

	if err := m.recovery.check(); err != nil {
		return err
	}

	if err := p.checkWritable(); err != nil {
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
		size = n.Size // later leaves were verified on arrival
	}

	if err := checkVerified(c.Basis, size, c.Verified); err != nil {
		return err
	}

	if err := p.log.setVerified(b, c.Verified); err != nil {
		return err
	}

	return p.setList(b, c.Raw, c.New, m.national.list.Roots)
}

// check returns errStale if n was computed against another list in force or another log.
func (n *NewList) check(r store.Reader, p *province) error {
	var held trust.Digest
	if p.list != nil {
		held = p.list.Digest
	}

	if n == nil || n.Before != held {
		return errStale
	}

	return p.log.checkCounted(r, n.Counted)
}

// setList puts a checked list in force. Omitting an anchor or key changes verdicts about the past,
// so the province is reported as shrunk until a later list restores it.
func (p *province) setList(b *store.Batch, raw []byte, n *NewList, roots []*certs.Certificate) error {
	p.shrunk = n.Shrunk
	p.lastComplete = n.LastComplete
	p.keyDropped = n.KeyDropped
	p.list = newStoredList(raw, &n.Facts, roots)
	p.list.put(b)
	p.log.leafCount.facts = &n.Facts
	p.dirty = true
	if err := p.log.restoreCount(b, n.Counted); err != nil {
		return err
	}

	return p.log.checkpointCount(b, p.log.tree)
}

// replaceEnvelope replaces the stored envelope when its signatures no longer meet the threshold and
// those of raw do. The payload is the same. A relay may have stripped signatures, and clusters must
// not disagree for ever because of the copy that arrived first.
func (p *province) replaceEnvelope(b *store.Batch, raw []byte, n *NewList, roots []*certs.Certificate) {
	if !p.list.ListKeysRevoked || n.Facts.Findings.ListKeysRevoked {
		return
	}

	p.list = newStoredList(raw, &n.Facts, roots)
	p.dirty = true
	p.list.put(b)
}
