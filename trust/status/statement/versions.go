package statement

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxLookBackVersions is how many lower versions a reader examines for a version without events.
// See rule V11 of docs/spec.md.
const MaxLookBackVersions = 8

// LowerVersions returns the identifiers of the versions below name's version, highest first.
func LowerVersions(name string) []string { return lowerVersions(name, LicenceVersion(name)) }

// RecentLowerVersions is like LowerVersions, but returns at most MaxLookBackVersions versions.
func RecentLowerVersions(name string) []string {
	// Every verdict on a licence without events calls this function, and most are about first
	// versions.
	if name == "" || strings.HasSuffix(name[:len(name)-1], ".001.") {
		return nil
	}

	return lowerVersions(name, MaxLookBackVersions)
}

func lowerVersions(name string, limit int) (identifiers []string) {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name)) // version 0 after an error
	for version := licence.Version - 1; version > 0 && len(identifiers) < limit; version-- {
		if l, err := identifier.NewLicence(licence.Type, licence.Issuer, licence.Serial, version); err == nil {
			identifiers = append(identifiers, l.Text())
		}
	}

	return identifiers
}

// SupersededVersions returns the identifiers that a status for name supersedes, highest first.
// startsAt is when that version takes effect, or zero. A version that is not active or has not
// started leaves the lower versions in force. Any other adverse status applies to the whole
// licence.
func SupersededVersions(name string, status statuslog.Status, startsAt, now trust.Time) []string {
	if status == statuslog.StatusNotActive || (status == statuslog.StatusValid && startsAt > now) {
		return nil
	}

	return LowerVersions(name)
}

// A LookupFunc returns the state of an identifier according to one authority.
type LookupFunc func(name string) (statuslog.State, error)

func newLookupFunc(log Log) LookupFunc {
	return func(name string) (statuslog.State, error) {
		_, state, err := log.Lookup(name)
		return state, err
	}
}

// A VersionState is the state of another version of a licence. Version is 0 if there is none.
type VersionState struct {
	Version int
	statuslog.State
}

// CastsDoubt reports whether a status leaves a higher version without events in doubt. Otherwise a
// holder could escape a penalty by asking for a replacement.
func CastsDoubt(s statuslog.Status) bool {
	return s == statuslog.StatusSuspended || s == statuslog.StatusRevoked || s == statuslog.StatusRescinded
}

// FindDoubtSource returns the lower version that puts name in doubt, where name has no state of its
// own. That is the nearest of RecentLowerVersions that has a state, provided that CastsDoubt is
// true of its deciding event. The event may be void. All errors come from lookup.
func FindDoubtSource(name string, lookup LookupFunc) (VersionState, error) {
	for _, lowerName := range RecentLowerVersions(name) {
		state, err := lookup(lowerName)
		if err != nil {
			return VersionState{}, err
		}

		if state.Entry == nil {
			continue
		}

		if !CastsDoubt(state.Entry.Status) {
			break
		}

		return VersionState{LicenceVersion(lowerName), state}, nil
	}

	return VersionState{}, nil
}

// ReplacesLowerVersions reports whether a version in state s has taken the place of the lower
// versions.
func ReplacesLowerVersions(s statuslog.State) bool {
	return s.Entry != nil && s.Status != statuslog.StatusNotActive
}

// findReplacement returns the highest version that has replaced name. A writer gives every lower
// version an event, so the search ends at the first gap.
func findReplacement(name string, lookup LookupFunc) (highest VersionState, _ error) {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name))
	for version := licence.Version + 1; ; version++ {
		nextLicence, err := identifier.NewLicence(licence.Type, licence.Issuer, licence.Serial, version)
		if err != nil {
			break // name is not a 证照标识, or the standard has no such version
		}

		state, err := lookup(nextLicence.Text())
		if err != nil {
			return VersionState{}, err
		}

		if !ReplacesLowerVersions(state) {
			break
		}

		highest = VersionState{version, state}
	}

	return highest, nil
}

// CheckCurrentVersion refuses an adverse status for a version that a higher version has replaced,
// or for that version's file. The officer means the licence, which would stay in force. Use it only
// for a statement about one licence, because a table or a batch may legitimately report the history
// of an old version.
//
// Refusals: Contradiction; any refusal from log.
func CheckCurrentVersion(stmt Statement, log Log) error {
	if !isAdverse(stmt.Status) || stmt.Status == statuslog.StatusSuperseded || stmt.Corrects != nil {
		return nil
	}

	if stmt.LinkedLicence != nil {
		licenceState, err := log.State(*stmt.LinkedLicence)
		if err != nil {
			return err
		}

		if licenceState.Status != statuslog.StatusSuperseded {
			return nil
		}

		return trust.Refuse(trust.Contradiction,
			"the file shows a superseded licence, so the change would not affect the current version; specify the file or the 证照标识 of the current version")
	}

	replacement, err := findReplacement(stmt.Identifier, newLookupFunc(log))
	if err != nil {
		return err
	}

	if replacement.Version == 0 || replacement.IsFinal {
		return nil // no higher version would stay in force
	}

	return trust.Refuse(trust.Contradiction,
		"version %d has replaced this version and would keep its status; specify the file or the 证照标识 of the newer version",
		replacement.Version)
}

// StaysSuperseded reports whether e, an event about name, is a correction that must get the status
// superseded, because it would otherwise put a replaced version back in force. All errors come from
// lookup.
func StaysSuperseded(e statuslog.Event, name string, lookup LookupFunc) (bool, error) {
	if e.Kind != statuslog.KindCredential || e.Corrects == nil || e.Status.IsFinal() {
		return false, nil
	}

	replacement, err := findReplacement(name, lookup)
	if err != nil {
		return false, err
	}

	if replacement.Version == 0 {
		return false, nil // no later version has replaced this one
	}

	state, err := lookup(name)
	if err != nil {
		return false, err
	}

	// A version that was issued by mistake is undone by giving it a final status, and then
	// correcting the event that superseded this version.
	undoesReplacement := replacement.IsFinal && state.Status == statuslog.StatusSuperseded &&
		state.Entry.Ref == *e.Corrects
	return !undoesReplacement, nil
}
