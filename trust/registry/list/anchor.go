package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// at names the anchor in a refusal.
func (a *Anchor) at() string {
	if !validID(a.ID) {
		return "anchors"
	}

	return "anchor " + a.ID
}

// check validates an anchor, except for its certificate and status keys.
func (a *Anchor) check() error {
	if !validID(a.ID) {
		return trust.BadField("anchors", "id %.70q, want 1 to %d of a-z, 0-9, dot and hyphen", a.ID, MaxIDBytes)
	}

	at := a.at()
	if err := national.CheckText(at+".name", a.Name); err != nil {
		return err
	}

	if err := national.CheckText(at+".authority", a.Authority); err != nil {
		return err
	}

	if err := checkRoles(at+".roles", a.Roles); err != nil {
		return err
	}

	if err := checkSet(at+".subjects", a.Subjects, MaxSubjects, validSubject); err != nil {
		return err
	}

	if err := checkSet(at+".credentialTypes", a.CredentialTypes, MaxCredentialTypes, national.ValidType); err != nil {
		return err
	}

	if err := checkSet(at+".formats", a.Formats, MaxFormats, validFormat); err != nil {
		return err
	}

	if err := a.checkStatus(); err != nil {
		return err
	}

	if err := a.checkSigner(); err != nil {
		return err
	}

	return a.checkCA()
}

func checkRoles(at string, roles []Role) error {
	if len(roles) == 0 {
		return trust.BadField(at, "is empty")
	}

	if len(roles) == 1 && (roles[0] == RoleCopyMaker || roles[0] == RoleCA) { // they combine with no other role
		return nil
	}

	return checkSet(at, roles, 3, func(r Role) bool {
		return r == RoleIssuer || r == RoleSealMaker || r == RoleTimeStamp
	})
}

// checkSet requires at most max members, all valid and distinct.
func checkSet[T ~string](at string, members []T, max int, valid func(T) bool) error {
	if len(members) > max {
		return trust.BadField(at, "%d entries, want at most %d", len(members), max)
	}

	seen := make(map[T]bool, len(members))
	for _, m := range members {
		if !valid(m) {
			return trust.BadField(at, "%.70q is not allowed", m)
		}

		if seen[m] {
			return trust.BadField(at, "%q appears twice", m)
		}

		seen[m] = true
	}

	return nil
}

func (a *Anchor) checkStatus() error {
	if len(a.History) > MaxHistory {
		return trust.BadField(a.at()+".history", "%d periods, want at most %d", len(a.History), MaxHistory)
	}

	var last trust.Time
	for _, p := range a.periods() {
		switch {
		case p.Status != Granted && p.Status != Suspended && p.Status != Withdrawn:
			return trust.BadField(a.at(), "status %.20q, want %s, %s or %s", p.Status, Granted, Suspended, Withdrawn)
		case p.Since <= last:
			return trust.InconsistentField(a.at(), "%s since %s, want later than %s", p.Status, p.Since, last)
		}

		if err := national.CheckReason(a.at()+".reason", p.Reason); err != nil {
			return err
		}

		last = p.Since
	}

	compromised := !a.CompromisedSince.IsZero()
	switch {
	case compromised && a.LastTrustedIndex == nil:
		return trust.InconsistentField(a.at(), "compromisedSince without lastTrustedIndex")
	case !compromised && a.LastTrustedIndex != nil:
		return trust.InconsistentField(a.at(), "lastTrustedIndex without compromisedSince")
	}

	return nil
}

func (a *Anchor) checkSigner() error {
	if a.StatusSigner != SignerSelf && a.StatusSigner != SignerOperator {
		return trust.BadField(a.at()+".statusSigner", "%.20q, want %s or %s",
			a.StatusSigner, SignerSelf, SignerOperator)
	}

	switch c := a.StatusCoverage; {
	case c.Kind != CoverageLog && c.Kind != CoverageNone:
		return trust.BadField(a.at()+".statusCoverage.kind", "%.20q, want %s or %s", c.Kind, CoverageLog, CoverageNone)
	case c.Kind == CoverageLog && c.Since.IsZero():
		return trust.InconsistentField(a.at()+".statusCoverage", "log without a since")
	case c.Kind == CoverageNone && !c.Since.IsZero():
		return trust.InconsistentField(a.at()+".statusCoverage", "none with a since")
	case c.Kind == CoverageNone && c.Interval != 0:
		return trust.InconsistentField(a.at()+".statusCoverage", "none with an interval")
	case c.Interval != 0 && (c.Interval < MinInterval || c.Interval > MaxInterval):
		return trust.BadField(a.at()+".statusCoverage.interval", "%d s, want %d to %d",
			c.Interval, MinInterval, MaxInterval)
	}

	if a.HasRole(RoleCopyMaker) &&
		(len(a.StatusKeys) > 0 || a.StatusSigner != SignerSelf || a.StatusCoverage.Kind != CoverageNone) {
		return trust.InconsistentField(
			a.at(),
			"a copyMaker states no status: want no status keys, the signer self and the coverage none",
		)
	}

	return nil
}

// periods returns all statuses, oldest first, including the current one.
func (a *Anchor) periods() []Period {
	return append(slices.Clone(a.History), Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
}

// StatusAt returns the status at t with its start and reason. It returns "" before the first status.
func (a *Anchor) StatusAt(t trust.Time) (status Status, since trust.Time, reason string) {
	if t >= a.Since {
		return a.Status, a.Since, a.Reason
	}

	for _, p := range slices.Backward(a.History) {
		if t >= p.Since {
			return p.Status, p.Since, p.Reason
		}
	}

	return "", 0, ""
}

// HasRole reports whether the anchor's certificate is for r.
func (a *Anchor) HasRole(r Role) bool { return slices.Contains(a.Roles, r) }

// IssuesType reports whether the anchor may issue credentials of this type: it has the role and
// names the type.
func (a *Anchor) IssuesType(credentialType string) bool {
	return a.HasRole(RoleIssuer) && slices.Contains(a.CredentialTypes, credentialType)
}

// MayIssueSomething reports whether the anchor has a type, or a format of sealed files, which need
// none. Otherwise it can only be a further signer of others' documents.
func (a *Anchor) MayIssueSomething() bool {
	return len(a.CredentialTypes) > 0 || a.AllowsFormat("PDF") || a.AllowsFormat("OFD")
}

// AllowsFormat reports whether the anchor may issue in this format, such as "HT1".
func (a *Anchor) AllowsFormat(format string) bool { return slices.Contains(a.Formats, format) }
