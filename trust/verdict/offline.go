package verdict

import "errors"

// CompromisedKeysAuthority names the set in an offline pack that holds the keys reported as
// compromised by provinces outside the pack. The set has the kind certificate, and its subjects are
// the certificates' CanonicalKeyID values. The leading space keeps the name out of trust lists.
const CompromisedKeysAuthority = " thefts"

// Errors of a registry.StatusReader that has compact sets instead of status logs.
var (
	// ErrMaybeRevoked is returned when a subject is in a set. Sets have false positives, so this
	// never makes a credential invalid.
	ErrMaybeRevoked = errors.New("the subject may have been revoked")
	// ErrNotKnownOffline is returned when no set covers a subject.
	ErrNotKnownOffline = errors.New("the status is not known offline")
)

// statusErrorFinding returns the finding for an error of a registry.StatusReader.
func statusErrorFinding(err error) Finding {
	switch {
	case errors.Is(err, ErrMaybeRevoked):
		return StatusMayHaveChanged
	case errors.Is(err, ErrNotKnownOffline):
		return NotKnownOffline
	}

	return StatusUnavailable
}
