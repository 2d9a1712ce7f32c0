package national

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// at names the entry in a refusal.
func (p *Province) at() string { return "province " + string(p.Code) }

// check validates an entry, except for its keys, which depend on the whole list.
func (p *Province) check(l *List) error {
	if !p.Code.Valid() {
		return trust.BadField("provinces", "code %.20q has no known form", p.Code)
	}

	if err := CheckText(p.at()+".nameZh", p.NameZH); err != nil {
		return err
	}

	if err := CheckText(p.at()+".nameEn", p.NameEN); err != nil {
		return err
	}

	if err := p.checkStatus(l.Issued); err != nil {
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

	if err := p.API.Check(p.at() + ".api"); err != nil {
		return err
	}

	if err := CheckPeers(p.at()+".peers", p.Peers); err != nil {
		return err
	}

	if err := pattern.CheckGrants(p.at()+".codeStarts", p.CodeStarts); err != nil {
		return err
	}

	if p.Clocks != nil {
		if err := p.Clocks.check(p.at() + ".clocks"); err != nil {
			return err
		}
	}

	return p.checkGrants(l)
}

func (p *Province) checkCA() error {
	switch n := len(p.CACertificate); {
	case p.CACertificate == nil:
	case n > maxCertificate:
		return trust.BadField(p.at()+".caCertificate", "%d bytes, want 1 to %d", n, maxCertificate)
	case p.CAKey != nil:
		return trust.InconsistentField(p.at(), "has both caKey and caCertificate")
	}

	return nil
}

func (p *Province) checkStatus(issued trust.Time) error {
	if len(p.History) > MaxHistory {
		return trust.BadField(p.at()+".history", "%d periods, want at most %d", len(p.History), MaxHistory)
	}

	var last trust.Time
	periods := p.periods()
	for i, period := range periods {
		switch {
		case period.Status != Admitted && period.Status != Suspended && period.Status != Withdrawn:
			return trust.BadField(p.at(), "status %.20q, want %s, %s or %s",
				period.Status, Admitted, Suspended, Withdrawn)
		case period.Status == Withdrawn && i < len(periods)-1:
			return trust.InconsistentField(p.at()+".history", "contains a withdrawal, but a withdrawal is permanent")
		case period.Since <= last:
			return trust.InconsistentField(p.at(), "%s since %s, want later than %s", period.Status, period.Since, last)
		}

		if err := CheckReason(p.at()+".reason", period.Reason); err != nil {
			return err
		}

		last = period.Since
	}

	switch withdrawn := p.Status == Withdrawn; {
	case withdrawn && p.LastHead == nil:
		return trust.InconsistentField(p.at(), "is withdrawn and lacks lastHead")
	case !withdrawn && p.LastHead != nil:
		return trust.InconsistentField(p.at(), "has lastHead and is %s", p.Status)
	case withdrawn && p.Since > issued:
		return trust.InconsistentField(
			p.at(),
			"withdrawn since %s, after the list was issued (%s): its last head cannot be known",
			p.Since, issued,
		)
	}

	return nil
}

func (p *Province) checkEpoch() error {
	if p.Epoch < 1 {
		return trust.BadField(p.at()+".epoch", "0, want at least 1")
	}

	if h := p.LastHead; h != nil {
		if h.Epoch != p.Epoch {
			return trust.InconsistentField(p.at()+".lastHead", "epoch %d, want the entry's %d", h.Epoch, p.Epoch)
		}

		if h.Sequence < 1 {
			return trust.BadField(p.at()+".lastHead", "sequence 0 names no head")
		}
	}

	if p.LogState == nil {
		if p.Epoch > 1 {
			return trust.InconsistentField(p.at(), "epoch %d lacks logState, the state of the log at its start", p.Epoch)
		}

		return nil
	}

	return p.LogState.Check(p.at() + ".logState")
}

// checkGrants validates the entry's permissions.
func (p *Province) checkGrants(l *List) error {
	if len(l.Roots) == 0 {
		return trust.InconsistentField(p.at(), "is in a list without roots, to which its anchors must chain")
	}

	if len(p.Algorithms) == 0 {
		return trust.BadField(p.at()+".algorithms", "is empty")
	}

	for i, a := range p.Algorithms {
		if a != string(certs.SM2) && a != string(certs.RS256) {
			return trust.BadField(p.at()+".algorithms", "%.20q, want SM2 or RS256", a)
		}

		if slices.Contains(p.Algorithms[:i], a) {
			return trust.BadField(p.at()+".algorithms", "%s appears twice", a)
		}
	}

	if err := p.checkAuthorities(); err != nil {
		return err
	}

	return p.checkTypes()
}

func (p *Province) checkTypes() error {
	at := p.at() + ".types"
	if len(p.Types) > MaxTypes {
		return trust.BadField(at, "%d patterns, want at most %d", len(p.Types), MaxTypes)
	}

	seen := make(map[string]bool, len(p.Types))
	for _, pattern := range p.Types {
		prefix, _ := strings.CutSuffix(pattern, "*")
		switch {
		case prefix != "" && !ValidType(prefix):
			return trust.BadField(at, "%.40q, want a type, or a prefix followed by *", pattern)
		case pattern == "":
			return trust.BadField(at, "an empty pattern")
		case seen[pattern]:
			return trust.BadField(at, "%q appears twice", pattern)
		}

		seen[pattern] = true
	}

	return nil
}

// MayGrant reports whether a pattern of the entry matches the credential type. The empty type never
// matches.
func (p *Province) MayGrant(credentialType string) bool {
	return credentialType != "" && matchesAny(p.Types, credentialType)
}

// ClocksOf returns the province's own clocks if it has any, and otherwise those of the policy.
func (p *Province) ClocksOf(policy Policy) Clocks {
	if p.Clocks != nil {
		return *p.Clocks
	}

	return policy.Clocks
}

// periods returns all statuses, oldest first, including the current one.
func (p *Province) periods() []Period {
	return append(slices.Clone(p.History), Period{Status: p.Status, Since: p.Since, Reason: p.Reason})
}

// Joined returns the start of the province's first status.
func (p *Province) Joined() trust.Time {
	if len(p.History) > 0 {
		return p.History[0].Since
	}

	return p.Since
}

// StatusAt returns the status at t with its start and reason. It returns "" before the first status.
func (p *Province) StatusAt(t trust.Time) (status Status, since trust.Time, reason string) {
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

// MayUse reports whether the entry grants a signature algorithm.
func (p *Province) MayUse(a certs.Algorithm) bool {
	return slices.Contains(p.Algorithms, string(a.Family()))
}
