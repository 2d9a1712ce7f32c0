package statuslog

import "github.com/hutong-project/hutong/trust"

// Limits of a status batch.
const (
	MaxEvents                = 4096      // events in a batch
	MaxBatchBytes            = 1 << 20   // an encoded, signed batch
	MaxReasonBytes           = 256       // an event's reason
	MaxSourceStatusCodeBytes = 64        // an event's source status code
	MaxAuthorityBytes        = 512       // a batch's authority: a trust list allows 128 characters
	MaxNumber                = 1<<53 - 1 // any number or position, so that JSON readers keep it exact
)

// FormatVersion is the only payload version of a batch that this package reads and writes.
const FormatVersion = 1

// PayloadType is both the protected typ and the external_aad of a signed batch.
const PayloadType = "application/vnd.hutong.status-batch+cbor"

// Algorithm is the private COSE algorithm number of SM2-with-SM3 with a raw 64-byte r‖s.
const Algorithm = -70001

// A Link names a subject in a province: the successor after a transfer or a re-issue.
type Link struct {
	Province trust.Province `json:"province"`
	Subject  trust.Subject  `json:"subject"`
}

// An EventRef names one event of a log: the position of its batch and its index in the batch, from 0.
type EventRef struct {
	Position uint64 `json:"position"`
	Index    uint32 `json:"index"`
}

// Before reports whether r precedes other in the log.
func (r EventRef) Before(other EventRef) bool {
	return r.Position < other.Position || (r.Position == other.Position && r.Index < other.Index)
}

// An Event is one change of status that an authority states. Proposals store it as a CBOR map under
// its Go field names, so a renamed field needs a cbor tag.
type Event struct {
	Kind    Kind
	Subject trust.Subject
	Status  Status
	Reason  string // human-readable text of at most MaxReasonBytes, without personal data

	// SourceStatusCode is the source system's own status code, verbatim. It must not contain
	// personal data or exceed MaxSourceStatusCodeBytes. The tag is its key in stored proposals.
	SourceStatusCode string `cbor:"SourceCode"`

	Effective trust.Time // may be in the past, and at most skew in the future
	// Expires is the credential's expiry date, NoExpiry for 长期, or zero if not stated. For a CRL, it
	// is the time of the next update.
	Expires   trust.Time
	Successor *Link     // set for a 转出 (transfer) or a re-issue
	Corrects  *EventRef // the event that this one reverses, usually a final one

	// Licence is the licence that an affirmed file shows, or nil. The file has that licence's
	// status too. Only an affirmation sets this field.
	Licence *trust.Subject
}

// A Batch is a set of events that one authority signs together. Number starts at 1 and rises by one
// per authority.
type Batch struct {
	Province  trust.Province
	Authority string
	Number    uint64
	Time      trust.Time
	Operator  bool // signed by the province's operator in the authority's name
	Events    []Event

	Extensions trust.Extensions
}

// A Leaf is one entry of a status log. Its bytes are the deterministic CBOR array [position,
// recorded, signed].
type Leaf struct {
	Position uint64
	Recorded trust.Time
	RawBatch []byte // the encoded COSE_Sign1 of a Batch
}

// An Entry is an event together with its location in a log.
type Entry struct {
	Ref       EventRef
	Authority string
	Recorded  trust.Time // when the leaf was recorded
	Number    uint64     // the batch's number
	Operator  bool       // the batch was signed by the province's operator
	// Void marks an adverse event or an expiry date that does not count but may once have counted,
	// because a trust list or a new epoch retracted it. A void entry cannot make its subject
	// invalid, because an attacker may have written it. Fold and State.ApplyExpiry turn it into
	// StatusInDoubt.
	Void bool
	Event
}
