package api

import "github.com/hutong-project/hutong/trust"

// NationalDrafts are the national lists that are waiting for signatures at one node. This is the
// response to GET and POST /v1/national-drafts, which need no token. GET
// /v1/national-drafts/{digest} returns the envelope of one draft. A signer trusts only the envelope
// (docs/formats/national-drafts.md).
type NationalDrafts struct {
	InForce uint64 `json:"inForce"` // number of this node's national list; 0 if it has none
	// the drafts, sorted by number; among drafts with the same number, emergencies come first
	Drafts []NationalDraft `json:"drafts"`
}

// A NationalDraft is a national list that at least one of the coordinator's keys has signed, and
// that is not in force yet.
type NationalDraft struct {
	Number    uint64        `json:"number"` // NationalDrafts.InForce + 1, or + 2 if it builds on another draft
	Digest    trust.Digest  `json:"digest"`
	Previous  trust.Digest  `json:"previous"`
	Issued    trust.Time    `json:"issued"`
	Emergency bool          `json:"emergency"` // whether the draft only suspends members or marks them as compromised
	Changes   []Sentence    `json:"changes"`   // the changes since Previous, apart from the number and dates
	Warnings  []Sentence    `json:"warnings"`
	Signed    []trust.KeyID `json:"signed"`   // the coordinator's keys, old and new, that have signed the draft
	Unsigned  []trust.KeyID `json:"unsigned"` // the coordinator's keys that have not signed the draft
	Missing   int           `json:"missing"`  // the minimum number of additional signatures needed
}
