package api

import "github.com/hutong-project/hutong/trust"

// BatchType is the media type of a batch that the authority signed.
const BatchType = "application/cose"

// IdempotencyKey is the header that makes it safe to repeat operator-signed events: 1 to 64 visible
// ASCII characters, per authority.
const IdempotencyKey = "Idempotency-Key"

// A Receipt confirms that a batch is durable in the cluster. A repeated batch gets the same
// receipt, except for Index, State and the signature in Envelope.
type Receipt struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Number    uint64         `json:"number"`
	Position  uint64         `json:"position"`
	Recorded  trust.Time     `json:"recorded"`
	Index     uint64         `json:"index"`  // Raft index; a node that has applied it has the batch
	Digest    trust.Digest   `json:"digest"` // SM3 of the signed batch
	First     uint32         `json:"first"`  // index in the batch of the request's first event
	Count     uint32         `json:"count"`  // number of events in the request, and of the implied ones after them
	// State is the status that the licence or file has now, which need not be the event's. Only a
	// request with one event has it. It is absent if the node cannot read its log now.
	State *AuthorityStatus `json:"state,omitzero"`
	// Overruled lists the request's events, by index, that do not change the status because it was
	// already final.
	Overruled []int `json:"overruled,omitzero"`
	// Warnings say, in the language of the request, which versions or files of a licence the events
	// do not reach.
	Warnings []string `json:"warnings,omitzero"`
	// Envelope is the province's signed statement of this receipt (docs/spec.md). It is absent if
	// the node cannot sign now.
	Envelope string `json:"envelope,omitzero"`
}

// Events is the request of an authority that cannot sign. The cluster signs the events with the
// operator key and marks them so.
type Events struct {
	Authority string  `json:"authority"` // 统一社会信用代码
	Events    []Event `json:"events"`    // 1 to 4,096
	// Revision makes a single event conditional: it is appended only if the credential's history
	// still has this revision. It also serves as the idempotency key.
	Revision trust.Digest `json:"revision,omitzero"`
	// Number makes the request conditional: the events are appended only as the authority's batch
	// with this number. It excludes Revision, an idempotency key and a proposal.
	Number uint64 `json:"number,omitzero"`
}

// An Event is one change of status. Exactly one of Handle, Identifier, File, Seal and Subject must
// be set. An affirmation may also have the Identifier of its licence. Only Identifier and File
// imply further events.
type Event struct {
	// credential, certificate, seal, issuance, file or affirmation; default: seal with Seal, file
	// with File, otherwise credential
	Kind string `json:"kind,omitzero"`
	// 32 hexadecimal digits: the credential's status handle
	Handle string `json:"handle,omitzero"`
	// 证照标识; converted to a subject and never stored
	Identifier string `json:"identifier,omitzero"`
	// SM3 of a signed range of a sealed file; converted to a subject and never stored
	File trust.Digest `json:"file,omitzero"`
	// converted to a subject
	Seal *SealName `json:"seal,omitzero"`
	// 64 hexadecimal digits
	Subject *trust.Subject `json:"subject,omitzero"`
	// English word, Chinese word or certState code; of a seal also lost, 挂失, 停用 or ended
	Status           string      `json:"status"`
	Reason           string      `json:"reason,omitzero"`
	SourceStatusCode string      `json:"sourceStatusCode,omitzero"`
	Effective        *trust.Time `json:"effective,omitzero"` // default: when the cluster signs it
	// the last valid second; required in an affirmation, where 9999-12-31T23:59:59Z means permanent
	Expires   trust.Time `json:"expires,omitzero"`
	Successor *Link      `json:"successor,omitzero"`
	Corrects  *Position  `json:"corrects,omitzero"`
	// of an affirmation: the subject of the licence that the file shows
	Licence *trust.Subject `json:"licence,omitzero"`
	// accept a status for File although the authority has stated nothing about that digest
	NeverAffirmed bool `json:"neverAffirmed,omitzero"`
}

// A SealName names an electronic seal (电子印章).
type SealName struct {
	ID   string `json:"id"`            // the esID
	Name string `json:"name,omitzero"` // as in the seal; needed unless the esID is a seal code of 14 digits
}

// A Link is the successor after a transfer or a re-issue.
type Link struct {
	Province trust.Province `json:"province"`
	Subject  trust.Subject  `json:"subject"`
}

// A Position names one event of a status log.
type Position struct {
	Position uint64 `json:"position"`
	Index    uint32 `json:"index"`
}

// CRLType is the media type of a CRL in DER (RFC 5280, section 4.2.1.13; RFC 2585).
const CRLType = "application/pkix-crl"

// A CRLImport is the response to a CRL. It lists the batches appended under the operator key. The
// client repeats the request until Complete is true.
type CRLImport struct {
	Issuer     string       `json:"issuer"` // the CA's name, for display
	Number     string       `json:"number,omitzero"`
	ThisUpdate trust.Time   `json:"thisUpdate"`
	NextUpdate trust.Time   `json:"nextUpdate"`
	Content    trust.Digest `json:"content"` // SM3 of the signed part
	Entries    int          `json:"entries"`
	Defects    []string     `json:"defects"` // tolerated deviations from the format

	New      int  `json:"new"`      // certificates in this response that were neither revoked nor on hold before
	Changed  int  `json:"changed"`  // certificates whose status became worse
	Lifted   int  `json:"lifted"`   // certificates whose hold was lifted
	Kept     int  `json:"kept"`     // certificates that keep a worse status from the log
	Complete bool `json:"complete"` // no events remain after this response

	Receipts []Receipt `json:"receipts"` // one per appended batch
}
