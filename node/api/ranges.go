package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// MaxRanges is the most digests in a RangesRequest.
const MaxRanges = 512

// A RangesRequest requests what the calling authority has stated about many sealed files. The
// response reflects every write that the cluster has confirmed.
type RangesRequest struct {
	Ranges []trust.Digest `json:"ranges"` // 1 to 512, each the SM3 of a signed range
}

// A RangeStatus has the calling authority's own statements about one signed range. It is no
// verdict, and says nothing about the signer or the issuer's heartbeat.
type RangeStatus struct {
	Subject      trust.Subject     `json:"subject"`        // to use in events about the range
	Statuses     []AuthorityStatus `json:"statuses"`       // as in a status lookup; at most one
	Affirmations []AuthorityStatus `json:"affirmations"`   // likewise
	Terms        *statement.Terms  `json:"terms,omitzero"` // present if the range was affirmed
	// another authority has affirmed the range; only the file's history tells whether that one is its issuer
	AffirmedByOther bool `json:"affirmedByOther,omitzero"`
}
