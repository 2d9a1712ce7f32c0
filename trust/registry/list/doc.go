// Package list implements the trust list, in which a province states which authority may issue
// which credential type under which certificate. A valid certificate alone says who signed, not
// what the signer may issue. Each entry is an anchor: a certificate with its authority, its roles
// and types, and the history of its status. Names follow ETSI TS 119 602 where possible.
//
// Read enforces all rules about a single list. Evaluate rejects each anchor that claims more than
// the national list grants the province, or that does not chain to a national root. The other
// anchors still count, so one mistake does not stop a whole province. A list can have thousands of
// anchors, so a node keeps it as an Indexed, which parses an anchor only when a search finds it.
//
// The package does not know which list is in force or which head pins it. Package verdict decides
// whether an anchor may issue at a given time. docs/spec.md specifies the format.
package list
