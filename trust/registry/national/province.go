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
		return trust.BadField("provinces", "invalid province code %.20q", p.Code)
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
		return trust.BadField(p.fieldPath()+".caCertificate", "size is %d bytes, must be 1 to %d",
			n, maxCertificateBytes)
	case p.CAKey != nil:
		return trust.InconsistentField(p.fieldPath(), "must not have both caKey and caCertificate")
	}

	return nil
}

func (p *Province) checkStatus(issuedAt trust.Time) error {
	if len(p.History) > MaxHistory {
		return trust.BadField(p.fieldPath()+".history", "has %d periods, must have at most %d",
			len(p.History), MaxHistory)
	}

	var prevStartTime trust.Time
	periods := p.statusPeriods()
	for i, period := range periods {
		switch {
		case period.Status != Admitted && period.Status != Suspended && period.Status != Withdrawn:
			return trust.BadField(p.fieldPath(), "unknown status %.20q, expected %s, %s or %s",
				period.Status, Admitted, Suspended, Withdrawn)
		case period.Status == Withdrawn && i < len(periods)-1:
			return trust.InconsistentField(p.fieldPath()+".history",
				"contains a withdrawal, but a withdrawal is permanent")
		case period.Since <= prevStartTime:
			return trust.InconsistentField(p.fieldPath(), "status %s starts at %s, must start after %s",
				period.Status, period.Since, prevStartTime)
		}

		if err := CheckReason(p.fieldPath()+".reason", period.Reason); err != nil {
			return err
		}

		prevStartTime = period.Since
	}

	switch isWithdrawn := p.Status == Withdrawn; {
	case isWithdrawn && p.LastHead == nil:
		return trust.InconsistentField(p.fieldPath(), "is withdrawn, but lastHead is missing")
	case !isWithdrawn && p.LastHead != nil:
		return trust.InconsistentField(p.fieldPath(), "must not have lastHead while it is %s", p.Status)
	case isWithdrawn && p.Since > issuedAt:
		return trust.InconsistentField(p.fieldPath(),
			"the withdrawal (%s) must not be later than the list's issue time (%s), because the last head cannot be known in advance",
			p.Since, issuedAt)
	}

	return nil
}

func (p *Province) checkEpoch() error {
	if p.Epoch < 1 {
		return trust.BadField(p.fieldPath()+".epoch", "is 0, must be at least 1")
	}

	if h := p.LastHead; h != nil {
		if h.Epoch != p.Epoch {
			return trust.InconsistentField(p.fieldPath()+".lastHead", "epoch is %d, must match the entry's epoch %d",
				h.Epoch, p.Epoch)
		}

		if h.Sequence < 1 {
			return trust.BadField(p.fieldPath()+".lastHead", "head sequence is 0, must be at least 1")
		}
	}

	if p.LogState == nil {
		if p.Epoch > 1 {
			return trust.InconsistentField(p.fieldPath(),
				"epoch %d is missing logState, the state of the log at its start", p.Epoch)
		}

		return nil
	}

	return p.LogState.Check(p.fieldPath() + ".logState")
}

// checkGrants validates the entry's permissions.
func (p *Province) checkGrants(nationalList *List) error {
	if len(nationalList.Roots) == 0 {
		return trust.InconsistentField(p.fieldPath(),
			"its anchors must chain to a root, but the national list has no roots")
	}

	if len(p.Algorithms) == 0 {
		return trust.BadField(p.fieldPath()+".algorithms", "is empty")
	}

	for i, algorithm := range p.Algorithms {
		if algorithm != string(certs.SM2) && algorithm != string(certs.RS256) {
			return trust.BadField(p.fieldPath()+".algorithms", "unknown algorithm %.20q, expected SM2 or RS256",
				algorithm)
		}

		if slices.Contains(p.Algorithms[:i], algorithm) {
			return trust.BadField(p.fieldPath()+".algorithms", "%s appears twice", algorithm)
		}
	}

	if p.SingleSigners && nationalList.Policy.FormatVersion < SingleSignersVersion {
		return trust.BadField(p.fieldPath()+".singleSigners", "requires format version %d", SingleSignersVersion)
	}

	if err := p.checkAuthorities(nationalList.Limits().Authorities); err != nil {
		return err
	}

	return p.checkTypes()
}

func (p *Province) checkTypes() error {
	path := p.fieldPath() + ".types"
	if len(p.Types) > MaxTypes {
		return trust.BadField(path, "has %d patterns, must have at most %d", len(p.Types), MaxTypes)
	}

	seen := make(map[string]bool, len(p.Types))
	for _, pattern := range p.Types {
		prefix, _ := strings.CutSuffix(pattern, "*")
		switch {
		case prefix != "" && !IsValidType(prefix):
			return trust.BadField(path, "invalid pattern %.40q: must be a type, or a prefix followed by *", pattern)
		case pattern == "":
			return trust.BadField(path, "a pattern must not be empty")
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
