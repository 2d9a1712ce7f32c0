package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// MaxRanges is the maximum number of digests in a RangesRequest.
const MaxRanges = 512

// A RangesRequest requests what the calling authority has stated about many sealed files. The
// response reflects every write that the cluster has confirmed.
type RangesRequest struct {
	Ranges []trust.Digest `json:"ranges"` // the SM3 digests of 1 to 512 signed ranges
}

// A RangeStatus contains the calling authority's own statements about one signed range. It is not a
// verdict, and says nothing about the signer or the issuer's heartbeat.
type RangeStatus struct {
	Subject trust.Subject `json:"subject"` // the subject to use in events about the range
	// the range's status, as in a status lookup; at most one entry
	Statuses []AuthorityStatus `json:"statuses"`
	// the range's affirmation, as in a status lookup; at most one entry
	Affirmations []AuthorityStatus `json:"affirmations"`
	Terms        *statement.Terms  `json:"terms,omitzero"` // present if the range was affirmed
	// whether another authority has affirmed the range; only the file's history shows whether that
	// authority is the file's issuer
	AffirmedByOther bool `json:"affirmedByOther,omitzero"`
}
