package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// An Outcome is the result of a Push.
type Outcome uint64

const (
	Accepted Outcome = 1 // the receiver's cluster accepted the head durably
	Have     Outcome = 2 // the receiver holds this head or a later one of the same province
	Refused  Outcome = 3 // a check failed
	Retry    Outcome = 4 // undecided for now
)

// String returns the name of a valid outcome.
func (o Outcome) String() string {
	return [...]string{Accepted: "accepted", Have: "have", Refused: "refused", Retry: "retry"}[o]
}

// A Push carries a head of the sender's province. List and Leaves are optional and save the
// receiver a request.
type Push struct {
	_      struct{} `cbor:",toarray"`
	Head   []byte   // in the compact form, or the envelope
	List   []byte   // envelope of the trust list that the head pins; empty: not sent
	From   uint64   // index of the first of Leaves in the log
	Leaves [][]byte // up to the head's log size; empty: not sent
}

func (*Push) limit() int { return head.MaxBytes + MaxAttached + MaxElements*5 }

func (m *Push) check() error {
	if len(m.Head) == 0 || len(m.Head) > head.MaxBytes {
		return trust.Refuse(trust.TooLarge, "pushed head of %d bytes, want 1 to %d", len(m.Head), head.MaxBytes)
	}

	extras := len(m.List)
	for _, leaf := range m.Leaves {
		if len(leaf) == 0 {
			return trust.Refuse(trust.Malformed, "pushed leaf is empty")
		}

		extras += len(leaf)
	}

	if extras > MaxAttached {
		return trust.Refuse(trust.TooLarge, "pushed list and leaves of %d bytes, want at most %d", extras, MaxAttached)
	}

	return checkIntegers(m.From)
}

// A PushResponse is the response to a Push.
type PushResponse struct {
	_       struct{} `cbor:",toarray"`
	Outcome Outcome
	Code    string // a trust.RefusalCode if Outcome is Refused
	Detail  string
}

func (*PushResponse) limit() int { return overhead }

func (m *PushResponse) check() error {
	if m.Outcome < Accepted || m.Outcome > Retry {
		return trust.Refuse(trust.Malformed, "push outcome %d, want 1 to 4", m.Outcome)
	}

	return checkReason(m.Code, m.Detail)
}

// A ProvinceSummary identifies the head that a cluster holds for one province.
type ProvinceSummary struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Epoch    uint64
	Sequence uint64
	Digest   trust.Digest // of the head's payload
	Size     uint64
}

// A Summary identifies a cluster's national list and heads, sorted by province. It opens an exchange.
type Summary struct {
	_                struct{} `cbor:",toarray"`
	NationalSequence uint64
	NationalDigest   trust.Digest
	Provinces        []ProvinceSummary
	Reads            uint64         // the newest format version that the node and the mirrors of its province support
	Rivals           []trust.Digest // of the proven forks of the national list; at most MaxRivals
	Recovering       bool           // the cluster may lack data that it published
}

// MaxRivals is the number of forks that a Summary can announce.
const MaxRivals = 256

func (*Summary) limit() int { return MaxProvinces*128 + overhead }

func (m *Summary) check() error {
	if len(m.Rivals) > MaxRivals {
		return trust.Refuse(trust.TooLarge, "summary of %d forks, want at most %d", len(m.Rivals), MaxRivals)
	}

	if len(m.Provinces) > MaxProvinces {
		return trust.Refuse(trust.TooLarge, "summary of %d provinces, want at most %d", len(m.Provinces), MaxProvinces)
	}

	for i, p := range m.Provinces {
		if !p.Province.Valid() {
			return trust.Refuse(trust.Malformed, "summary names %.20q, which is not a province code",
				string(p.Province))
		}

		if i > 0 && m.Provinces[i-1].Province >= p.Province {
			return trust.Refuse(trust.Malformed, "summary is not in ascending order of province")
		}

		if err := checkIntegers(p.Epoch, p.Sequence, p.Size); err != nil {
			return err
		}
	}

	return checkIntegers(m.NationalSequence, m.Reads)
}

// An ExchangeResponse contains the responder's summary and time, and the heads that the requester
// lacks, in compact form or as envelopes.
type ExchangeResponse struct {
	_       struct{} `cbor:",toarray"`
	Summary Summary
	Heads   [][]byte
	Time    uint64 // milliseconds since 1970-01-01T00:00:00Z
	// Current says that the response reflects all that the responder's cluster had stored before
	// the request. Only a recovering requester gets it.
	Current bool
}

func (*ExchangeResponse) limit() int {
	return (*Summary).limit(nil) + (*ExchangeRest).limit(nil)
}

func (m *ExchangeResponse) check() error {
	if err := m.Summary.check(); err != nil {
		return err
	}

	if err := checkHeads(m.Heads); err != nil {
		return err
	}

	return checkIntegers(m.Time)
}

// An ExchangeRest contains the heads that the responder lacks. It ends an exchange.
type ExchangeRest struct {
	_     struct{} `cbor:",toarray"`
	Heads [][]byte
}

// ExchangeBytes bounds the heads in one message. A later exchange carries the rest.
const ExchangeBytes = 1 << 20

func (*ExchangeRest) limit() int     { return ExchangeBytes + MaxProvinces*5 + overhead }
func (m *ExchangeRest) check() error { return checkHeads(m.Heads) }

func checkReason(code, detail string) error {
	if len(code) > maxCode || len(detail) > MaxDetail {
		return trust.Refuse(trust.TooLarge, "reason of %d and %d bytes, want at most %d and %d",
			len(code), len(detail), maxCode, MaxDetail)
	}

	for _, c := range []byte(code) {
		if c != '-' && (c < 'a' || c > 'z') {
			return trust.Refuse(trust.Malformed, "code %.40q, want lowercase letters and hyphens", code)
		}
	}

	return nil
}

func checkHeads(heads [][]byte) error {
	if len(heads) > MaxProvinces {
		return trust.Refuse(trust.TooLarge, "%d heads, want at most %d", len(heads), MaxProvinces)
	}

	return checkItems("head", heads, head.MaxBytes)
}
