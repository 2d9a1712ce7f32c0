package ownlists

import (
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// unknown marks a status in doubt, the credentials of a silent authority, and slots that may have been assigned without the cluster's
// knowledge. Status 3 is application-specific, so no verifier treats it as valid.
const unknown tokenstatus.Status = 3

const statusBits = 2

// A page is the content of a list at the log cursor. It uses 384 KiB.
type page struct {
	list    tokenstatus.List
	cut     bool     // PublicList.Cut when the page was built
	given   uint32   // PublicList.Given at the last update
	filled  []uint64 // one bit per slot whose status is set
	changed bool     // since it was signed

	issued *Issued // guarded by Lists.mu; nil: not signed yet
}

func newPage(held *consensus.PublicList) *page {
	p := &page{cut: held.Cut, filled: make([]uint64, consensus.PublicListSize/64), changed: true}
	p.list = tokenstatus.List{Address: held.Address, Bits: statusBits, Packed: make([]byte, consensus.PublicListSize*statusBits/8)}
	if held.Cut {
		for i := range consensus.PublicListSize {
			p.list.Set(i, unknown)
		}
	}
	return p
}

func (p *page) set(index uint32, s tokenstatus.Status) {
	if was, err := p.list.At(uint64(index)); err != nil || was != s {
		p.list.Set(int(index), s)
		p.changed = true
	}
	p.filled[index/64] |= 1 << (index % 64)
}

// page returns a list's page with all assigned slots set. The caller must have called follow with d.
func (l *Lists) page(d source, number uint64, held *consensus.PublicList) (*page, error) {
	p := l.pages[number]
	if p != nil && p.cut == held.Cut && p.given == held.Given {
		return p, nil
	}
	if p == nil || p.cut != held.Cut {
		p = newPage(held)
	}
	err := d.Places(number, func(index uint32, of consensus.Placed) error {
		if p.filled[index/64]>>(index%64)&1 == 1 {
			return nil
		}
		return l.setStatus(d, p, slot{number, index}, of)
	})
	if err != nil {
		return nil, err
	}
	p.given = held.Given
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pages[number] = p
	return p, nil
}

// setStatus writes a credential's current status to p and records whether it has future events.
func (l *Lists) setStatus(d source, p *page, at slot, of consensus.Placed) error {
	entries, err := d.log.Events(of.Authority, statuslog.KindCredential, of.Subject)
	if err != nil {
		return err
	}
	now := d.log.Now
	delete(l.later, at)
	for i := range entries {
		if entries[i].Effective > now {
			l.later[at] = of
		}
	}
	status := publicStatus(statuslog.Fold(entries, now).Status)
	if status == tokenstatus.Valid && d.log.Life(of.Authority).Silent {
		status = unknown
	}
	p.set(at.index, status)
	return nil
}

// publicStatus maps a status to the draft's values: final statuses are invalid, and all other stated ones except valid are suspended.
func publicStatus(s statuslog.Status) tokenstatus.Status {
	switch {
	case s == 0 || s == statuslog.StatusValid:
		return tokenstatus.Valid
	case s == statuslog.StatusInDoubt:
		return unknown
	case s.Final():
		return tokenstatus.Invalid
	}
	return tokenstatus.Suspended
}
