// Package list implements the trust list, in which a province states which authority may issue which credential type under which
// certificate (docs/formats/trust-list.md). Names follow ETSI TS 119 602 where possible.
//
// Read enforces all rules about a single list. Evaluate rejects each anchor that claims more than the national list grants or does not
// chain to a national root. The other anchors of the list still count.
//
// The package does not know which list is in force or which head pins it. Package verdict decides whether an anchor may issue at a
// given time.
package list
