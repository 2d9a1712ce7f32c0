package pack

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Clock holds three readings of a device's clock, which may be wrong.
type Clock struct {
	Now      trust.Time
	Received trust.Time // when the pack arrived
	Latest   trust.Time // the highest reading since then
}

// A Doubt is a reason to distrust a device's clock.
type Doubt string

// The doubts.
const (
	ClockWrong   Doubt = "wrong"    // it differed from the signer's when the pack arrived
	ClockSetBack Doubt = "set-back" // it has shown a later time before
	ClockBeyond  Doubt = "beyond"   // it is past the pack's grace period: the pack is too old, or the clock jumped ahead
)

// doubt returns "" if the clock is plausible.
func (v *Verified) doubt(c Clock) Doubt {
	policy := v.view.National.Policy
	skew, life := trust.Time(policy.Skew), policy.Clocks.MaxHeadAge+policy.Clocks.Grace
	for code := range v.status {
		clocks := v.view.Provinces[code].Entry.ClocksOf(policy)
		life = max(life, clocks.MaxHeadAge+clocks.Grace)
	}
	switch {
	case c.Received > v.issued+skew || c.Received < v.issued-skew:
		return ClockWrong
	case c.Now+skew < max(c.Latest, v.issued):
		return ClockSetBack
	case c.Now > v.issued+trust.Time(life):
		return ClockBeyond
	}
	return ""
}

// Judge returns the verdict on r.Credential, with a node's code and budget. With a clock in doubt, nothing is valid or expired.
// r.AcceptStale covers only data that has aged on the device, not data that was already stale or disputed at the node.
func (v *Verified) Judge(r verdict.Request, c Clock) *verdict.Verdict {
	in := verdict.Input{Request: r, Now: c.Now, ClockInDoubt: v.doubt(c) != "", Offline: true, Budget: budget.New(verdict.MaxWork, nil)}
	if in.ClockInDoubt && in.ValidAt.IsZero() {
		in.ValidAt = v.issued
	}
	parsed, err := formats.ReadAs(r.Credential, r.As, in.Budget)
	if err != nil {
		return verdict.Unreadable(v.view, err, in)
	}
	out := verdict.Judge(v.view, v.status, parsed, in)
	if out.Has(verdict.StaleAccepted) && out.Issuer != nil && !v.packedFresh(out.Issuer.Province) {
		r.AcceptStale = false
		return v.Judge(r, c)
	}
	if in.ClockInDoubt {
		out.Evidence.Head = nil // its age is unknown
	}
	return out
}

func (v *Verified) packedFresh(code trust.Province) bool {
	return v.view.Age(code, v.issued).Freshness == registry.Fresh
}

// A Summary describes a pack to its user.
type Summary struct {
	Issued        trust.Time        `json:"issued"`
	NationalList  uint64            `json:"nationalList"` // sequence
	FalseHitOneIn int               `json:"falseHitOneIn"`
	Doubt         Doubt             `json:"doubt,omitzero"`
	Provinces     []ProvinceSummary `json:"provinces"`
}

// A ProvinceSummary describes one province of a pack.
type ProvinceSummary struct {
	Province    trust.Province `json:"province"`
	NameZH      string         `json:"nameZh"`
	NameEN      string         `json:"nameEn"`
	Issued      trust.Time     `json:"issued"`      // of the head
	Freshness   string         `json:"freshness"`   // fresh, stale, or expired if the data cannot make a credential valid
	Authorities int            `json:"authorities"` // number chosen; 0 means all
	Subjects    int            `json:"subjects"`    // in all sets
}

// Summary describes the pack at the given time. With a clock in doubt, all data counts as expired.
func (v *Verified) Summary(c Clock) Summary {
	s := Summary{
		Issued: v.issued, NationalList: v.view.National.Sequence, FalseHitOneIn: golomb.FalseHitOneIn, Doubt: v.doubt(c),
		Provinces: []ProvinceSummary{},
	}
	for _, code := range v.view.Codes() {
		p, status := v.view.Provinces[code], v.status[code]
		if status == nil {
			continue
		}
		freshness := registry.Expired
		if s.Doubt == "" && v.packedFresh(code) {
			freshness = v.view.Age(code, c.Now).Freshness
		}
		s.Provinces = append(s.Provinces, ProvinceSummary{
			Province: code, NameZH: p.Entry.NameZH, NameEN: p.Entry.NameEN, Issued: p.Head.Issued, Freshness: freshness.String(),
			Authorities: len(status.authorities), Subjects: status.count,
		})
	}
	return s
}
