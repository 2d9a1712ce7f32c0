package national

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// fieldPath returns the path that identifies the entry in a refusal.
func (p *Province) fieldPath() string { return "province " + string(p.Code) }

// validate validates an entry, except for its keys, which depend on the whole list.
func (p *Province) validate(nationalList *List) error {
	if !p.Code.Valid() {
		return trust.BadField("provinces", "code %.20q has no known form", p.Code)
	}

	if err := CheckText(p.fieldPath()+".nameZh", p.NameZH); err != nil {
		return err
	}

	if err := CheckText(p.fieldPath()+".nameEn", p.NameEN); err != nil {
		return err
	}

	if err := p.checkStatus(nationalList.Issued); err != nil {
		return err
	}

	if err := p.checkEpoch(); err != nil {
		return err
	}

	if err := p.checkCompromise(); err != nil {
		return err
	}

	if err := p.checkCA(); err != nil {
		return err
	}

	if err := p.API.Check(p.fieldPath() + ".api"); err != nil {
		return err
	}

	if err := CheckPeers(p.fieldPath()+".peers", p.Peers); err != nil {
		return err
	}

	if err := pattern.CheckGrants(p.fieldPath()+".codeStarts", p.CodeStarts); err != nil {
		return err
	}

	if p.Clocks != nil {
		if err := p.Clocks.validate(p.fieldPath() + ".clocks"); err != nil {
			return err
		}
	}

	return p.checkGrants(nationalList)
}

func (p *Province) checkCA() error {
	switch n := len(p.CACertificate); {
	case p.CACertificate == nil:
	case n > maxCertificateBytes:
		return trust.BadField(p.fieldPath()+".caCertificate", "%d bytes, want 1 to %d", n, maxCertificateBytes)
	case p.CAKey != nil:
		return trust.InconsistentField(p.fieldPath(), "has both caKey and caCertificate")
	}

	return nil
}

func (p *Province) checkStatus(issuedAt trust.Time) error {
	if len(p.History) > MaxHistory {
		return trust.BadField(p.fieldPath()+".history", "%d periods, want at most %d", len(p.History), MaxHistory)
	}

	var prevStartTime trust.Time
	periods := p.statusPeriods()
	for i, period := range periods {
		switch {
		case period.Status != Admitted && period.Status != Suspended && period.Status != Withdrawn:
			return trust.BadField(p.fieldPath(), "status %.20q, want %s, %s or %s",
				period.Status, Admitted, Suspended, Withdrawn)
		case period.Status == Withdrawn && i < len(periods)-1:
			return trust.InconsistentField(p.fieldPath()+".history", "contains a withdrawal, but a withdrawal is permanent")
		case period.Since <= prevStartTime:
			return trust.InconsistentField(p.fieldPath(), "%s since %s, want later than %s", period.Status, period.Since, prevStartTime)
		}

		if err := CheckReason(p.fieldPath()+".reason", period.Reason); err != nil {
			return err
		}

		prevStartTime = period.Since
	}

	switch isWithdrawn := p.Status == Withdrawn; {
	case isWithdrawn && p.LastHead == nil:
		return trust.InconsistentField(p.fieldPath(), "is withdrawn and lacks lastHead")
	case !isWithdrawn && p.LastHead != nil:
		return trust.InconsistentField(p.fieldPath(), "has lastHead and is %s", p.Status)
	case isWithdrawn && p.Since > issuedAt:
		return trust.InconsistentField(
			p.fieldPath(),
			"withdrawn since %s, after the list was issued (%s): its last head cannot be known",
			p.Since, issuedAt,
		)
	}

	return nil
}

func (p *Province) checkEpoch() error {
	if p.Epoch < 1 {
		return trust.BadField(p.fieldPath()+".epoch", "0, want at least 1")
	}

	if h := p.LastHead; h != nil {
		if h.Epoch != p.Epoch {
			return trust.InconsistentField(p.fieldPath()+".lastHead", "epoch %d, want the entry's %d", h.Epoch, p.Epoch)
		}

		if h.Sequence < 1 {
			return trust.BadField(p.fieldPath()+".lastHead", "sequence 0 names no head")
		}
	}

	if p.LogState == nil {
		if p.Epoch > 1 {
			return trust.InconsistentField(p.fieldPath(), "epoch %d lacks logState, the state of the log at its start", p.Epoch)
		}

		return nil
	}

	return p.LogState.Check(p.fieldPath() + ".logState")
}

// checkGrants validates the entry's permissions.
func (p *Province) checkGrants(l *List) error {
	if len(l.Roots) == 0 {
		return trust.InconsistentField(p.fieldPath(), "is in a list without roots, to which its anchors must chain")
	}

	if len(p.Algorithms) == 0 {
		return trust.BadField(p.fieldPath()+".algorithms", "is empty")
	}

	for i, a := range p.Algorithms {
		if a != string(certs.SM2) && a != string(certs.RS256) {
			return trust.BadField(p.fieldPath()+".algorithms", "%.20q, want SM2 or RS256", a)
		}

		if slices.Contains(p.Algorithms[:i], a) {
			return trust.BadField(p.fieldPath()+".algorithms", "%s appears twice", a)
		}
	}

	if err := p.checkAuthorities(); err != nil {
		return err
	}

	return p.checkTypes()
}

func (p *Province) checkTypes() error {
	path := p.fieldPath() + ".types"
	if len(p.Types) > MaxTypes {
		return trust.BadField(path, "%d patterns, want at most %d", len(p.Types), MaxTypes)
	}

	seen := make(map[string]bool, len(p.Types))
	for _, pattern := range p.Types {
		prefix, _ := strings.CutSuffix(pattern, "*")
		switch {
		case prefix != "" && !IsValidType(prefix):
			return trust.BadField(path, "%.40q, want a type, or a prefix followed by *", pattern)
		case pattern == "":
			return trust.BadField(path, "an empty pattern")
		case seen[pattern]:
			return trust.BadField(path, "%q appears twice", pattern)
		}

		seen[pattern] = true
	}

	return nil
}

// MayGrantType reports whether a pattern of the entry matches the credential type. The empty type
// never matches.
func (p *Province) MayGrantType(credentialType string) bool {
	return credentialType != "" && matchesAny(p.Types, credentialType)
}

// EffectiveClocks returns the province's own clocks if it has any, and otherwise those of the
// policy.
func (p *Province) EffectiveClocks(policy Policy) Clocks {
	if p.Clocks != nil {
		return *p.Clocks
	}

	return policy.Clocks
}

// statusPeriods returns all statuses, oldest first, including the current one.
func (p *Province) statusPeriods() []Period {
	return append(slices.Clone(p.History), Period{Status: p.Status, Since: p.Since, Reason: p.Reason})
}

// JoinedAt returns the start of the province's first status.
func (p *Province) JoinedAt() trust.Time {
	if len(p.History) > 0 {
		return p.History[0].Since
	}

	return p.Since
}

// StatusAt returns the status at t with its start and reason. It returns "" before the first status.
func (p *Province) StatusAt(t trust.Time) (status Status, startedAt trust.Time, reason string) {
	if t >= p.Since {
		return p.Status, p.Since, p.Reason
	}

	for _, period := range slices.Backward(p.History) {
		if t >= period.Since {
			return period.Status, period.Since, period.Reason
		}
	}

	return "", 0, ""
}

// MayUseAlgorithm reports whether the entry grants a signature algorithm.
func (p *Province) MayUseAlgorithm(a certs.Algorithm) bool {
	return slices.Contains(p.Algorithms, string(a.Family()))
}
