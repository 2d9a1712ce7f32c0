package api

import "github.com/hutong-project/hutong/trust"

// A FileSummary contains what the node needs to know about a file to draft a change. A History
// returns it, and a client sends it back in place of the file, so that the file is uploaded only
// once. The node does not authenticate a summary, because an authority's batch may name any digest
// anyway.
//
// Exactly one of Ranges, Identifier and Subject is set.
type FileSummary struct {
	Ranges     []trust.Digest `json:"ranges,omitzero"`     // see History.Ranges
	Identifier string         `json:"identifier,omitzero"` // see History.Identifier
	Subject    trust.Subject  `json:"subject,omitzero"`    // the subject of a credential that has a handle

	// whether the node has read the file; if not, the last of the ranges must have a history
	Examined bool `json:"examined,omitzero"`
	// whether the file belongs to the caller and has not been changed since it was sealed
	Affirmable bool `json:"affirmable,omitzero"`
	// true if several authorities share the file's certificate and none of them had affirmed the
	// file
	Unclaimed bool `json:"unclaimed,omitzero"`
	// the expiry date that the file states; see History.FileExpires
	Expires trust.Time `json:"expires,omitzero"`
	// if Ranges is not set, the subject of the event that affirms the file
	Issuance trust.Subject `json:"issuance,omitzero"`
	// if Ranges is not set, the start date that the file states
	Start trust.Time `json:"start,omitzero"`
}

// An ExpiryDate is a date that an officer has typed, as the node understands it.
type ExpiryDate struct {
	Expires trust.Time `json:"expires"` // 9999-12-31T23:59:59Z if the licence is permanent
}
