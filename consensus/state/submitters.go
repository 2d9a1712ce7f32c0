package state

import (
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// The names of those who submit status changes are personal data. They are stored beside the local
// log, never in it, so they reach neither other provinces nor mirrors.

// A Submitter is the owner of the access token with which a status change was submitted. It is zero
// for a change that the cluster made itself.
type Submitter struct {
	_         struct{} `cbor:",toarray"`
	Name      string
	IsMachine bool // a program
}

// An Attribution says who is responsible for consecutive events of a batch.
type Attribution struct {
	_          struct{} `cbor:",toarray"`
	EventCount uint32
	Submitter  Submitter // for a proposal, the proposer
	Approver   string    // the second officer; empty unless the events were proposed
}

// Attributions cover the events of one batch, in order.
type Attributions []Attribution

// OfEvent returns the attribution of the event with the given index in the batch, or the zero value
// if there is none.
func (a Attributions) OfEvent(index uint32) Attribution {
	for _, attribution := range a {
		if index < attribution.EventCount {
			return attribution
		}

		index -= attribution.EventCount
	}

	return Attribution{}
}

// LoadAttributions returns the attributions of a batch of the local log. It returns nil if nobody
// is on record, for example because the batch was recovered from another province.
func LoadAttributions(r store.Reader, batchDigest trust.Digest) (attributions Attributions, err error) {
	_, err = loadOptional(r, store.AttributionKey(batchDigest), &attributions)
	return attributions, err
}

// storeAttributions stores the attributions of a batch, unless they name nobody.
func storeAttributions(b *store.Batch, batchDigest trust.Digest, attributions ...Attribution) {
	if slices.ContainsFunc(attributions, func(a Attribution) bool { return a.Submitter.Name != "" }) {
		b.Set(store.AttributionKey(batchDigest), encode(attributions))
	}
}

// submitterAt returns element i of a command's submitters, which may be absent.
func submitterAt(submitters []Submitter, i int) Submitter {
	if i >= len(submitters) {
		return Submitter{}
	}

	return submitters[i]
}
