package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AuthorityBatchPage is a page of the calling authority's batches, in log order. A reader that
// keeps all pages since the last reset has every event of the authority that the cluster had
// acknowledged before the last request.
type AuthorityBatchPage struct {
	Province  trust.Province    `json:"province"`
	Standing  registry.Standing `json:"standing"`
	Overdue   bool              `json:"overdue,omitzero"` // whether the authority's heartbeat is overdue
	TrustList trust.Digest      `json:"trustList"`        // the digest of the trust list under which the batches count
	Reset     Reset             `json:"reset,omitzero"`   // if present, discard all earlier pages first
	Batches   []AuthorityBatch  `json:"batches"`
	Next      string            `json:"next"` // the cursor for the next request
	More      bool              `json:"more"` // whether the node already has another page
}

// An AuthorityBatch is one leaf of the status log.
type AuthorityBatch struct {
	Position uint64     `json:"position"`
	Recorded trust.Time `json:"recorded"`
	// whether the batch no longer counts; if so, its adverse events, expiry dates and links are
	// void
	Void   bool   `json:"void,omitzero"`
	Signed []byte `json:"signed"` // the signed batch; see docs/spec.md
}

// Entries parses the batch and returns the entries that take part in a fold. It does not verify the
// signature.
func (b *AuthorityBatch) Entries() ([]statuslog.Entry, error) {
	batch, err := statuslog.ReadBatch(b.Signed)
	if err != nil {
		return nil, err
	}

	allEntries := batch.Entries(b.Position, b.Recorded)
	foldEntries := allEntries[:0]
	for _, e := range allEntries {
		if e.Void = b.Void; !e.Void || e.CanBeVoid() {
			foldEntries = append(foldEntries, e)
		}
	}

	return foldEntries, nil
}

// SubjectKeys lists the subject keys of this province.
type SubjectKeys struct {
	Province trust.Province `json:"province"`
	Keys     []SubjectKey   `json:"keys"` // the current key first, then earlier keys from newest to oldest
}

// A SubjectKey derives subjects from identifiers.
type SubjectKey struct {
	Digest trust.Digest `json:"digest"` // the key's SM3 digest, as it appears in the trust list
	Key    string       `json:"key"`    // the secret key, as 64 hexadecimal digits
}

// EventFromLog converts an event of a status log to the form used in requests.
func EventFromLog(event *statuslog.Event) Event {
	out := Event{
		Kind:             event.Kind.String(),
		Subject:          &event.Subject,
		Status:           event.Status.String(),
		Reason:           event.Reason,
		SourceStatusCode: event.SourceStatusCode,
		Expires:          event.Expires,
		Successor:        (*Link)(event.Successor),
		Licence:          event.Licence,
	}
	if !event.Effective.IsZero() {
		out.Effective = &event.Effective
	}

	if event.Corrects != nil {
		out.Corrects = &Position{Position: event.Corrects.Position, Index: event.Corrects.Index}
	}

	return out
}
