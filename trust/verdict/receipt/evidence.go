package receipt

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// PastEvidence names the data behind a receipt's verdict. It has the members that Evidence
// had when format version 1 was defined.
type PastEvidence struct {
	// the national list's sequence number; present in every signed receipt
	NationalList uint64         `json:"nationalList,omitzero"`
	TrustList    *PastList      `json:"trustList,omitzero"`
	Head         *PastHead      `json:"head,omitzero"`
	Log          *PastLog       `json:"log,omitzero"`
	Authority    *PastAuthority `json:"authority,omitzero"` // present if the issuing authority had a heartbeat interval
}

// A PastList names a trust list of the issuer's province.
type PastList struct {
	Epoch   uint64 `json:"epoch"`
	Version uint64 `json:"version"`
}

// A PastHead names a head of the issuer's province.
type PastHead struct {
	Sequence   uint64 `json:"sequence"`
	AgeSeconds int64  `json:"ageSeconds"` // at evaluatedAt
}

// A PastLog names a state of the province's status log.
type PastLog struct {
	Size     uint64  `json:"size"`
	Position *uint64 `json:"position,omitzero"` // the position of the batch that decided the credential's status
}

// A PastAuthority says how recent the issuing authority's heartbeat was.
type PastAuthority struct {
	IntervalSeconds uint32 `json:"intervalSeconds"` // the authority's heartbeat interval
	// the time up to which the log had all of the authority's changes
	AsOf       trust.Time `json:"asOf,omitzero"`
	AgeSeconds *int64     `json:"ageSeconds,omitzero"` // the age of asOf at evaluatedAt
}

// newPastEvidence converts a verdict's evidence. It stops compiling when one of the converted types
// gains a field. If that happens, copy the old fields individually.
func newPastEvidence(e verdict.Evidence) PastEvidence {
	return PastEvidence{
		e.NationalList,
		(*PastList)(e.TrustList),
		(*PastHead)(e.Head),
		(*PastLog)(e.Log),
		(*PastAuthority)(e.Authority),
	}
}

// Evidence returns e in the form of a verdict, for display. The result shares memory with e.
func (e PastEvidence) Evidence() verdict.Evidence {
	return verdict.Evidence{
		NationalList: e.NationalList,
		TrustList:    (*verdict.ListVersion)(e.TrustList),
		Head:         (*verdict.HeadVersion)(e.Head),
		Log:          (*verdict.LogVersion)(e.Log),
		Authority:    (*verdict.AuthorityData)(e.Authority),
	}
}
