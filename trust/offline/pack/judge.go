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
	// it differed from the signer's when the pack arrived
	ClockWrong Doubt = "wrong"
	// it has shown a later time before
	ClockSetBack Doubt = "set-back"
	// it is past the pack's grace period: the pack is too old, or the clock jumped ahead
	ClockBeyond Doubt = "beyond"
)

// doubt returns "" if the clock is plausible.
func (v *Verified) doubt(c Clock) Doubt {
	policy := v.national.Policy
	issued := v.manifest.Issued
	skew := trust.Time(policy.Skew)
	lifetime := policy.Clocks.MaxHeadAge + policy.Clocks.Grace
	for code := range v.held {
		clocks := v.View().Provinces[code].Entry.ClocksOf(policy)
		lifetime = max(lifetime, clocks.MaxHeadAge+clocks.Grace)
	}

	switch {
	case c.Received > issued+skew || c.Received < issued-skew:
		return ClockWrong
	case c.Now+skew < max(c.Latest, issued):
		return ClockSetBack
	case c.Now > issued+trust.Time(lifetime):
		return ClockBeyond
	}

	return ""
}

// Judge returns the verdict on r.Credential, with a node's code and budget. With a clock in doubt,
// nothing is valid or expired. r.AcceptStale covers only data that has aged on the device, not data
// that was already stale or disputed at the node.
//
// If the judgement needs a part that is missing or bad, there is no verdict, and the error may wrap
// a *PartError. Other credentials may still be judged, and the next call that needs the part reads
// it again.
func (v *Verified) Judge(r verdict.Request, c Clock) (*verdict.Verdict, error) {
	v.judging.Lock()
	defer v.judging.Unlock()

	v.failure = nil
	out := v.judge(r, c)
	for code := range v.held {
		if v.failure == nil {
			v.failure = v.View().Provinces[code].List.Damage()
		}
	}

	if v.failure != nil {
		v.view.Store(v.newView()) // the old one would pass over a bad list from now on
		return nil, v.failure
	}

	return out, nil
}

func (v *Verified) judge(r verdict.Request, c Clock) *verdict.Verdict {
	in := verdict.Input{
		Request:      r,
		Now:          c.Now,
		ClockInDoubt: v.doubt(c) != "",
		Offline:      true,
		Budget:       budget.New(verdict.MaxWork, nil),
	}
	if in.ClockInDoubt && in.ValidAt.IsZero() {
		in.ValidAt = v.manifest.Issued
	}

	parsed, err := formats.ReadAs(r.Credential, r.As, in.Budget)
	if err != nil {
		return verdict.Unreadable(v.View(), err, in)
	}

	out := verdict.Judge(v.View(), statuses{v}, parsed, in)
	if out.Has(verdict.StaleAccepted) && out.Issuer != nil && !v.packedFresh(out.Issuer.Province) {
		r.AcceptStale = false
		return v.judge(r, c)
	}

	if in.ClockInDoubt {
		out.Evidence.Head = nil // its age is unknown
	}

	return out
}

func (v *Verified) packedFresh(code trust.Province) bool {
	return v.View().Age(code, v.manifest.Issued).Freshness == registry.Fresh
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
	Province trust.Province `json:"province"`
	NameZH   string         `json:"nameZh"`
	NameEN   string         `json:"nameEn"`
	// of the head
	Issued trust.Time `json:"issued"`
	// fresh, stale, or expired if the data cannot make a credential valid
	Freshness string `json:"freshness"`
	// number chosen; 0 means all
	Authorities int `json:"authorities"`
	// in all sets
	Subjects uint64 `json:"subjects"`
}

// Summary describes the pack at the given time. With a clock in doubt, all data counts as expired.
func (v *Verified) Summary(c Clock) Summary {
	s := Summary{
		Issued:        v.manifest.Issued,
		NationalList:  v.national.Sequence,
		FalseHitOneIn: golomb.FalseHitOneIn,
		Doubt:         v.doubt(c),
		Provinces:     []ProvinceSummary{},
	}
	for _, held := range v.manifest.Provinces {
		code := held.Code
		p := v.View().Provinces[held.Code]
		freshness := registry.Expired
		if s.Doubt == "" && v.packedFresh(code) {
			freshness = v.View().Age(code, c.Now).Freshness
		}

		s.Provinces = append(s.Provinces, ProvinceSummary{
			Province:    code,
			NameZH:      p.Entry.NameZH,
			NameEN:      p.Entry.NameEN,
			Issued:      p.Head.Issued,
			Freshness:   freshness.String(),
			Authorities: len(held.Authorities),
			Subjects:    held.Subjects,
		})
	}

	return s
}
