package receipt

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// PastEvidence names the data behind a receipt's verdict. It has the members that Evidence
// had when format version 1 was defined.
type PastEvidence struct {
	NationalList uint64         `json:"nationalList,omitzero"` // sequence; every signed receipt has it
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
	Position *uint64 `json:"position,omitzero"` // of the batch that decided the credential's status
}

// A PastAuthority says how recent the issuing authority's heartbeat was.
type PastAuthority struct {
	IntervalSeconds uint32     `json:"intervalSeconds"`     // its heartbeat interval
	AsOf            trust.Time `json:"asOf,omitzero"`       // the log had all its changes up to then
	AgeSeconds      *int64     `json:"ageSeconds,omitzero"` // of asOf, at evaluatedAt
}

// pastEvidence stops compiling when one of the converted types gains a member. Copy the old members
// one by one then.
func pastEvidence(e verdict.Evidence) PastEvidence {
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
