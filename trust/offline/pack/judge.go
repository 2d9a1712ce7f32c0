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
	Now           trust.Time
	ReceivedAt    trust.Time // when the pack arrived
	HighWaterMark trust.Time // the highest reading since then
}

// A ClockDoubt is a reason to distrust a device's clock.
type ClockDoubt string

// The reasons to distrust a clock.
const (
	// ClockWrong means that the clock differed from the signer's when the pack arrived.
	ClockWrong ClockDoubt = "wrong"
	// ClockSetBack means that the clock has previously shown a later time.
	ClockSetBack ClockDoubt = "set-back"
	// ClockBeyondGrace means that the clock is past the pack's grace period: either the pack is too
	// old, or the clock jumped ahead.
	ClockBeyondGrace ClockDoubt = "beyond"
)

// clockDoubt returns the reason to distrust the clock, or "" if the clock is plausible.
func (p *Pack) clockDoubt(clock Clock) ClockDoubt {
	policy := p.nationalList.Policy
	issuedAt := p.manifest.IssuedAt
	skew := trust.Time(policy.Skew)
	maxPackAge := policy.Clocks.MaxHeadAge + policy.Clocks.Grace
	for province := range p.provinces {
		clocks := p.View().Provinces[province].Entry.EffectiveClocks(policy)
		maxPackAge = max(maxPackAge, clocks.MaxHeadAge+clocks.Grace)
	}

	switch {
	case clock.ReceivedAt > issuedAt+skew || clock.ReceivedAt < issuedAt-skew:
		return ClockWrong
	case clock.Now+skew < max(clock.HighWaterMark, issuedAt):
		return ClockSetBack
	case clock.Now > issuedAt+trust.Time(maxPackAge):
		return ClockBeyondGrace
	}

	return ""
}

// Judge returns the verdict on request.Credential, using the same code and work budget as a node.
// If the clock is in doubt, no credential is judged valid or expired. request.AcceptStale covers
// only data that has aged on the device, not data that was already stale or disputed at the node.
//
// If the judgement needs a part that is missing or invalid, there is no verdict, and the error may
// wrap a *PartError. Other credentials may still be judged, and the next call that needs the part
// reads it again.
func (p *Pack) Judge(request verdict.Request, clock Clock) (*verdict.Verdict, error) {
	p.judgeMu.Lock()
	defer p.judgeMu.Unlock()

	p.partErr = nil
	result := p.judgeLocked(request, clock)
	for province := range p.provinces {
		if p.partErr == nil {
			p.partErr = p.View().Provinces[province].List.CorruptionErr()
		}
	}

	if p.partErr != nil {
		p.view.Store(p.newView()) // the old view would skip the unreadable list from now on
		return nil, p.partErr
	}

	return result, nil
}

func (p *Pack) judgeLocked(request verdict.Request, clock Clock) *verdict.Verdict {
	input := verdict.Input{
		Request:      request,
		Now:          clock.Now,
		ClockInDoubt: p.clockDoubt(clock) != "",
		Offline:      true,
		Budget:       budget.New(verdict.MaxWork, nil),
	}
	if input.ClockInDoubt && input.ValidAt.IsZero() {
		input.ValidAt = p.manifest.IssuedAt
	}

	credential, err := formats.ReadAs(request.Credential, request.As, input.Budget)
	if err != nil {
		return verdict.JudgeReadError(p.View(), err, input)
	}

	result := verdict.Judge(p.View(), statusReader{p}, credential, input)
	if result.HasFinding(verdict.StaleAccepted) && result.Issuer != nil &&
		!p.wasFreshWhenPacked(result.Issuer.Province) {
		request.AcceptStale = false
		return p.judgeLocked(request, clock)
	}

	if input.ClockInDoubt {
		result.Evidence.Head = nil // its age is unknown
	}

	return result
}

func (p *Pack) wasFreshWhenPacked(province trust.Province) bool {
	return p.View().Age(province, p.manifest.IssuedAt).Freshness == registry.Fresh
}

// A Summary describes a pack to its user.
type Summary struct {
	Issued        trust.Time        `json:"issued"`
	NationalList  uint64            `json:"nationalList"` // sequence
	FalseHitOneIn int               `json:"falseHitOneIn"`
	Doubt         ClockDoubt        `json:"doubt,omitzero"`
	Provinces     []ProvinceSummary `json:"provinces"`
}

// A ProvinceSummary describes one province of a pack.
type ProvinceSummary struct {
	Province trust.Province `json:"province"`
	NameZH   string         `json:"nameZh"`
	NameEN   string         `json:"nameEn"`
	// Issued is when the province's head was issued.
	Issued trust.Time `json:"issued"`
	// Freshness is fresh, stale or expired. Expired data cannot make a credential valid.
	Freshness string `json:"freshness"`
	// Authorities is the number of selected authorities; 0 means all of them.
	Authorities int `json:"authorities"`
	// Subjects is the total number of subjects in all sets.
	Subjects uint64 `json:"subjects"`
}

// Summary describes the pack at the given time. With a clock in doubt, all data counts as expired.
func (p *Pack) Summary(clock Clock) Summary {
	summary := Summary{
		Issued:        p.manifest.IssuedAt,
		NationalList:  p.nationalList.Sequence,
		FalseHitOneIn: golomb.FalseHitOneIn,
		Doubt:         p.clockDoubt(clock),
		Provinces:     []ProvinceSummary{},
	}
	for _, entry := range p.manifest.Provinces {
		province := entry.Code
		state := p.View().Provinces[entry.Code]
		freshness := registry.Expired
		if summary.Doubt == "" && p.wasFreshWhenPacked(province) {
			freshness = p.View().Age(province, clock.Now).Freshness
		}

		summary.Provinces = append(summary.Provinces, ProvinceSummary{
			Province:    province,
			NameZH:      state.Entry.NameZH,
			NameEN:      state.Entry.NameEN,
			Issued:      state.Head.Issued,
			Freshness:   freshness.String(),
			Authorities: len(entry.Authorities),
			Subjects:    entry.SubjectCount,
		})
	}

	return summary
}
