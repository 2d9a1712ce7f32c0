package query

// The values of Answer.Status.
const (
	StatusActive      = "active"
	StatusNotYetValid = "not-yet-valid"
	StatusSuspended   = "suspended"
	StatusExpired     = "expired"
	StatusRevoked     = "revoked" // or terminated in any other way before its expiry date
	StatusUnknown     = "unknown"
)

// IsNotInForce reports whether a status says that the licence is not in force.
func IsNotInForce(status string) bool {
	return status == StatusNotYetValid || status == StatusSuspended || status == StatusExpired ||
		status == StatusRevoked
}
