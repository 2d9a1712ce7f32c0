package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// fieldPath returns the path that identifies the anchor in a refusal.
func (a *Anchor) fieldPath() string {
	if !isValidID(a.ID) {
		return "anchors"
	}

	return "anchor " + a.ID
}

// validate validates an anchor, except for its certificate and status keys.
func (a *Anchor) validate() error {
	if !isValidID(a.ID) {
		return trust.BadField("anchors", "invalid id %.70q: must be 1 to %d characters from a-z, 0-9, dot and hyphen",
			a.ID, MaxIDBytes)
	}

	path := a.fieldPath()
	if err := national.CheckText(path+".name", a.Name); err != nil {
		return err
	}

	if err := national.CheckText(path+".authority", a.Authority); err != nil {
		return err
	}

	if err := checkRoles(path+".roles", a.Roles); err != nil {
		return err
	}

	if err := checkSet(path+".subjects", a.Subjects, MaxSubjects, isValidSubject); err != nil {
		return err
	}

	typesErr := checkSet(path+".credentialTypes", a.CredentialTypes, MaxCredentialTypes, national.IsValidType)
	if typesErr != nil {
		return typesErr
	}

	if err := checkSet(path+".formats", a.Formats, MaxFormats, isValidFormat); err != nil {
		return err
	}

	if err := a.checkStatus(); err != nil {
		return err
	}

	if err := a.checkStatusReporting(); err != nil {
		return err
	}

	return a.checkCARole()
}

func checkRoles(path string, roles []Role) error {
	if len(roles) == 0 {
		return trust.BadField(path, "is empty")
	}

	// The roles copyMaker and ca cannot be combined with any other role.
	if len(roles) == 1 && (roles[0] == RoleCopyMaker || roles[0] == RoleCA) {
		return nil
	}

	return checkSet(path, roles, 3, func(r Role) bool {
		return r == RoleIssuer || r == RoleSealMaker || r == RoleTimestamp
	})
}

// checkSet checks that there are at most maxCount members, and that all are valid and distinct.
func checkSet[T ~string](path string, members []T, maxCount int, isValid func(T) bool) error {
	if len(members) > maxCount {
		return trust.BadField(path, "has %d entries, must have at most %d", len(members), maxCount)
	}

	seen := make(map[T]bool, len(members))
	for _, m := range members {
		if !isValid(m) {
			return trust.BadField(path, "%.70q is not allowed", m)
		}

		if seen[m] {
			return trust.BadField(path, "%q appears twice", m)
		}

		seen[m] = true
	}

	return nil
}

func (a *Anchor) checkStatus() error {
	if len(a.History) > MaxHistory {
		return trust.BadField(a.fieldPath()+".history", "has %d periods, must have at most %d",
			len(a.History), MaxHistory)
	}

	var prevStartTime trust.Time
	for _, period := range a.statusPeriods() {
		switch {
		case period.Status != Granted && period.Status != Suspended && period.Status != Withdrawn:
			return trust.BadField(a.fieldPath(), "unknown status %.20q, expected %s, %s or %s",
				period.Status, Granted, Suspended, Withdrawn)
		case period.Since <= prevStartTime:
			return trust.InconsistentField(a.fieldPath(), "status %s starts at %s, must start after %s",
				period.Status, period.Since, prevStartTime)
		}

		if err := national.CheckReason(a.fieldPath()+".reason", period.Reason); err != nil {
			return err
		}

		prevStartTime = period.Since
	}

	isCompromised := !a.CompromisedSince.IsZero()
	switch {
	case isCompromised && a.LastTrustedIndex == nil:
		return trust.InconsistentField(a.fieldPath(), "compromisedSince requires lastTrustedIndex")
	case !isCompromised && a.LastTrustedIndex != nil:
		return trust.InconsistentField(a.fieldPath(), "lastTrustedIndex requires compromisedSince")
	}

	return nil
}

func (a *Anchor) checkStatusReporting() error {
	if a.StatusSigner != SignerSelf && a.StatusSigner != SignerOperator {
		return trust.BadField(a.fieldPath()+".statusSigner", "unknown value %.20q, expected %s or %s",
			a.StatusSigner, SignerSelf, SignerOperator)
	}

	switch coverage := a.StatusCoverage; {
	case coverage.Kind != CoverageLog && coverage.Kind != CoverageNone:
		return trust.BadField(a.fieldPath()+".statusCoverage.kind", "unknown value %.20q, expected %s or %s",
			coverage.Kind, CoverageLog, CoverageNone)
	case coverage.Kind == CoverageLog && coverage.Since.IsZero():
		return trust.InconsistentField(a.fieldPath()+".statusCoverage", "since is required when the kind is log")
	case coverage.Kind == CoverageNone && !coverage.Since.IsZero():
		return trust.InconsistentField(a.fieldPath()+".statusCoverage", "since must not be set when the kind is none")
	case coverage.Kind == CoverageNone && !coverage.PositiveSince.IsZero():
		return trust.InconsistentField(a.fieldPath()+".statusCoverage",
			"positiveSince must not be set when the kind is none")
	case coverage.Kind == CoverageNone && coverage.Interval != 0:
		return trust.InconsistentField(a.fieldPath()+".statusCoverage",
			"interval must not be set when the kind is none")
	case coverage.Interval != 0 && (coverage.Interval < MinHeartbeatSeconds || coverage.Interval > MaxHeartbeatSeconds):
		return trust.BadField(a.fieldPath()+".statusCoverage.interval", "is %d s, must be %d to %d",
			coverage.Interval, MinHeartbeatSeconds, MaxHeartbeatSeconds)
	}

	if a.HasRole(RoleCopyMaker) &&
		(len(a.StatusKeys) > 0 || a.StatusSigner != SignerSelf || a.StatusCoverage.Kind != CoverageNone) {
		return trust.InconsistentField(a.fieldPath(),
			"a copyMaker does not report statuses: it must have no status keys, statusSigner must be self, and statusCoverage must be none")
	}

	return nil
}

// statusPeriods returns all statuses, oldest first, including the current one.
func (a *Anchor) statusPeriods() []Period {
	return append(slices.Clone(a.History), Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
}

// StatusAt returns the status at t with its start and reason. It returns "" before the first status.
func (a *Anchor) StatusAt(t trust.Time) (status Status, startedAt trust.Time, reason string) {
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

// HasRole reports whether the anchor has the role r.
func (a *Anchor) HasRole(r Role) bool { return slices.Contains(a.Roles, r) }

// IssuesType reports whether the anchor may issue credentials of this type: it has the role and
// names the type.
func (a *Anchor) IssuesType(credentialType string) bool {
	return a.HasRole(RoleIssuer) && slices.Contains(a.CredentialTypes, credentialType)
}

// MayIssueAny reports whether the anchor has a credential type or allows a sealed-file format,
// which needs no type. Otherwise it can only be an additional signer of other issuers' documents.
func (a *Anchor) MayIssueAny() bool {
	return len(a.CredentialTypes) > 0 || a.AllowsFormat("PDF") || a.AllowsFormat("OFD")
}

// AllowsFormat reports whether the anchor may issue in this format, such as "HT1".
func (a *Anchor) AllowsFormat(format string) bool { return slices.Contains(a.Formats, format) }
