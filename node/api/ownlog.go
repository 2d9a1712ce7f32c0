package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// OwnBatches is a page of the calling authority's batches, in log order. A reader that keeps all
// pages since the last reset has every event of the authority that the cluster had acknowledged
// before the last request.
type OwnBatches struct {
	Province  trust.Province    `json:"province"`
	Standing  registry.Standing `json:"standing"`
	Overdue   bool              `json:"overdue,omitzero"` // the authority's heartbeat is overdue
	TrustList trust.Digest      `json:"trustList"`        // the list under which the batches count
	Reset     Reset             `json:"reset,omitzero"`   // if present, discard all earlier pages first
	Batches   []OwnBatch        `json:"batches"`
	Next      string            `json:"next"` // the cursor for the next request
	More      bool              `json:"more"` // the node already has a further page
}

// An OwnBatch is one leaf of the status log.
type OwnBatch struct {
	Position uint64     `json:"position"`
	Recorded trust.Time `json:"recorded"`
	Void     bool       `json:"void,omitzero"` // it no longer counts, and its adverse events, ends and links are void
	Signed   []byte     `json:"signed"`        // see docs/spec.md
}

// Entries parses the batch and returns the entries that take part in a fold. It verifies no signature.
func (b *OwnBatch) Entries() ([]statuslog.Entry, error) {
	batch, err := statuslog.ReadBatch(b.Signed)
	if err != nil {
		return nil, err
	}

	all := batch.Entries(b.Position, b.Recorded)
	kept := all[:0]
	for _, e := range all {
		if e.Void = b.Void; !e.Void || e.CanBeVoid() {
			kept = append(kept, e)
		}
	}

	return kept, nil
}

// SubjectKeys lists the subject keys of this province.
type SubjectKeys struct {
	Province trust.Province `json:"province"`
	Keys     []SubjectKey   `json:"keys"` // the current key first, then earlier keys from newest to oldest
}

// A SubjectKey derives subjects from identifiers.
type SubjectKey struct {
	Digest trust.Digest `json:"digest"` // its SM3, as the trust list names it
	Key    string       `json:"key"`    // 64 hexadecimal digits: a secret
}

// EventOf returns an event of a log in the form of a request.
func EventOf(e *statuslog.Event) Event {
	out := Event{
		Kind:             e.Kind.String(),
		Subject:          &e.Subject,
		Status:           e.Status.String(),
		Reason:           e.Reason,
		SourceStatusCode: e.SourceStatusCode,
		Expires:          e.Expires,
		Successor:        (*Link)(e.Successor),
		Licence:          e.Licence,
	}
	if !e.Effective.IsZero() {
		out.Effective = &e.Effective
	}

	if e.Kind == statuslog.KindAffirmation && e.Expires.IsZero() {
		out.Expires = statuslog.NoExpiry // see statement.LoggedExpiry
	}

	if e.Corrects != nil {
		out.Corrects = &Position{Position: e.Corrects.Position, Index: e.Corrects.Index}
	}

	return out
}
