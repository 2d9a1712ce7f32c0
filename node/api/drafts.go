package api

import "github.com/hutong-project/hutong/trust"

// NationalDrafts are the national lists that wait for signatures at one node: the response of GET
// and POST /v1/national-drafts. No token is needed. GET /v1/national-drafts/{digest} returns the
// envelope of one.
// A signer believes only the envelope (docs/formats/national-drafts.md).
type NationalDrafts struct {
	InForce uint64          `json:"inForce"` // number of this node's national list; 0 if it has none
	Drafts  []NationalDraft `json:"drafts"`  // by number; of one number, emergencies first
}

// A NationalDraft is a national list that at least one of the coordinator's keys has signed, and
// that is not in force yet.
type NationalDraft struct {
	Number    uint64        `json:"number"` // NationalDrafts.InForce + 1, or + 2 if it builds on another draft
	Digest    trust.Digest  `json:"digest"`
	Previous  trust.Digest  `json:"previous"`
	Issued    trust.Time    `json:"issued"`
	Emergency bool          `json:"emergency"` // it only suspends members or marks them as compromised
	Changes   []Sentence    `json:"changes"`   // since Previous, besides the number and dates
	Warnings  []Sentence    `json:"warnings"`
	Signed    []trust.KeyID `json:"signed"`   // the coordinator's keys, old and new, that have signed it
	Unsigned  []trust.KeyID `json:"unsigned"` // the others
	Missing   int           `json:"missing"`  // least number of further signatures
}
