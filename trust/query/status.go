package query

// The values of Answer.Status.
const (
	Active      = "active"
	NotYetValid = "not-yet-valid"
	Suspended   = "suspended"
	Expired     = "expired"
	Revoked     = "revoked" // or ended in any other way before its date
	Unknown     = "unknown"
)

// NotInForce reports whether a status says that the licence is not in force.
func NotInForce(status string) bool {
	return status == NotYetValid || status == Suspended || status == Expired || status == Revoked
}
