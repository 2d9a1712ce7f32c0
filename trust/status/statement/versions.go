package statement

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxLookBack is how many lower versions a reader examines for a version without events. See rule
// V11 of docs/spec.md.
const MaxLookBack = 8

// Lower returns the identifiers of the versions below that of name, the highest first.
func Lower(name string) []string { return lowerVersions(name, Version(name)) }

// LookBack is Lower for at most MaxLookBack versions.
func LookBack(name string) []string {
	// Every verdict on a licence without events comes here, and most are about first versions.
	if name == "" || strings.HasSuffix(name[:len(name)-1], ".001.") {
		return nil
	}

	return lowerVersions(name, MaxLookBack)
}

func lowerVersions(name string, limit int) (lower []string) {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name)) // version 0 after an error
	for version := licence.Version - 1; version > 0 && len(lower) < limit; version-- {
		if l, err := identifier.NewLicence(licence.Type, licence.Issuer, licence.Serial, version); err == nil {
			lower = append(lower, l.Text())
		}
	}

	return lower
}

// Supersedes returns the identifiers, the highest first, that a status for name supersedes. start
// is when that version takes effect, or zero. A version that is not active or has not started
// leaves the lower ones in force. Any other status against it is one against the whole licence.
func Supersedes(name string, status statuslog.Status, start, now trust.Time) []string {
	if status == statuslog.StatusNotActive || (status == statuslog.StatusValid && start > now) {
		return nil
	}

	return Lower(name)
}

// A Lookup returns one authority's state under an identifier.
type Lookup func(name string) (statuslog.State, error)

func lookupIn(log Log) Lookup {
	return func(name string) (statuslog.State, error) {
		_, state, err := log.Named(name)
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

// LowerDoubt returns the version that leaves name, which has no state itself, in doubt: the nearest
// of LookBack with a state, if its deciding event CastsDoubt. That event may be void. The errors
// are those of lookUp.
func LowerDoubt(name string, lookUp Lookup) (VersionState, error) {
	for _, lower := range LookBack(name) {
		state, err := lookUp(lower)
		if err != nil {
			return VersionState{}, err
		}

		if state.Entry == nil {
			continue
		}

		if !CastsDoubt(state.Entry.Status) {
			break
		}

		return VersionState{Version(lower), state}, nil
	}

	return VersionState{}, nil
}

// HasReplaced reports whether a version in state s has taken the place of the lower ones.
func HasReplaced(s statuslog.State) bool {
	return s.Entry != nil && s.Status != statuslog.StatusNotActive
}

// replacement returns the highest version that has replaced name. A writer gives every lower
// version an event, so the search ends at the first gap.
func replacement(name string, lookUp Lookup) (highest VersionState, _ error) {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name))
	for version := licence.Version + 1; ; version++ {
		next, err := identifier.NewLicence(licence.Type, licence.Issuer, licence.Serial, version)
		if err != nil {
			break // name is no 证照标识, or the standard has no such version
		}

		state, err := lookUp(next.Text())
		if err != nil {
			return VersionState{}, err
		}

		if !HasReplaced(state) {
			break
		}

		highest = VersionState{version, state}
	}

	return highest, nil
}

// CheckCurrent refuses a status against a version that a higher one has replaced, or against its
// file: the officer means the licence, which would stay in force. It is for a statement about one
// licence. A table or a batch may well report the past of an old version.
//
// Refusals: Contradiction; those of log.
func CheckCurrent(s Statement, log Log) error {
	if !adverse(s.Status) || s.Status == statuslog.StatusSuperseded || s.Corrects != nil {
		return nil
	}

	if s.Linked != nil {
		licence, err := log.State(*s.Linked)
		if err != nil {
			return err
		}

		if licence.Status != statuslog.StatusSuperseded {
			return nil
		}

		return trust.Refuse(
			trust.Contradiction,
			"the file shows a superseded licence, so this would not reach the current one; give the file or the 证照标识 of the current version",
		)
	}

	current, err := replacement(s.Name, lookupIn(log))
	if err != nil {
		return err
	}

	if current.Version == 0 || current.Final {
		return nil // no higher version would stay in force
	}

	return trust.Refuse(
		trust.Contradiction,
		"version %d has replaced this one and would keep its status; give the file or the 证照标识 of that version",
		current.Version,
	)
}

// StaysSuperseded reports whether e, an event about name, is a correction that must state
// superseded, because it would put a replaced version back in force. The errors are those of lookUp.
func StaysSuperseded(e statuslog.Event, name string, lookUp Lookup) (bool, error) {
	if e.Kind != statuslog.KindCredential || e.Corrects == nil || e.Status.Final() {
		return false, nil
	}

	current, err := replacement(name, lookUp)
	if err != nil || current.Version == 0 {
		return false, err
	}

	own, err := lookUp(name)
	if err != nil {
		return false, err
	}

	// A version that was issued by mistake is undone by ending it, and then correcting the event
	// that superseded this one.
	undoesReplacement := current.Final && own.Status == statuslog.StatusSuperseded && own.Entry.Ref == *e.Corrects
	return !undoesReplacement, nil
}
