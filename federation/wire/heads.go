package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// An Outcome is the result of a Push.
type Outcome uint64

const (
	OutcomeAccepted    Outcome = 1 // the receiver's cluster accepted the head durably
	OutcomeAlreadyHave Outcome = 2 // the receiver holds this head or a later one of the same province
	OutcomeRefused     Outcome = 3 // a check failed
	OutcomeRetry       Outcome = 4 // undecided for now
)

// String returns the name of a valid outcome.
func (o Outcome) String() string {
	return [...]string{
		OutcomeAccepted:    "accepted",
		OutcomeAlreadyHave: "have",
		OutcomeRefused:     "refused",
		OutcomeRetry:       "retry",
	}[o]
}

// A Push carries a head of the sender's province. List and Leaves are optional and save the
// receiver a request.
type Push struct {
	_      struct{} `cbor:",toarray"`
	Head   []byte   // in the compact form, or the envelope
	List   []byte   // envelope of the trust list that the head pins; empty if not attached
	From   uint64   // index of Leaves[0] in the log
	Leaves [][]byte // up to the head's log size; empty if not attached
}

func (*Push) maxSize() int { return head.MaxBytes + MaxAttachedBytes + MaxElements*5 }

func (p *Push) validate() error {
	if len(p.Head) == 0 || len(p.Head) > head.MaxBytes {
		return trust.Refuse(trust.TooLarge, "pushed head is %d bytes, must be between 1 and %d",
			len(p.Head), head.MaxBytes)
	}

	attachedBytes := len(p.List)
	for _, leaf := range p.Leaves {
		if len(leaf) == 0 {
			return trust.Refuse(trust.Malformed, "pushed leaf is empty")
		}

		attachedBytes += len(leaf)
	}

	if attachedBytes > MaxAttachedBytes {
		return trust.Refuse(trust.TooLarge, "pushed trust list and leaves total %d bytes, must be at most %d",
			attachedBytes, MaxAttachedBytes)
	}

	return checkIntegerRange(p.From)
}

// A PushResponse is the response to a Push.
type PushResponse struct {
	_       struct{} `cbor:",toarray"`
	Outcome Outcome
	Code    string // a trust.RefusalCode if Outcome is OutcomeRefused
	Detail  string
}

func (*PushResponse) maxSize() int { return cborOverhead }

func (r *PushResponse) validate() error {
	if r.Outcome < OutcomeAccepted || r.Outcome > OutcomeRetry {
		return trust.Refuse(trust.Malformed, "invalid push outcome %d, must be between 1 and 4", r.Outcome)
	}

	return checkRefusal(r.Code, r.Detail)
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
	Reads            uint64         // the newest format version that all nodes and mirrors of the province support
	Rivals           []trust.Digest // the rival lists of the proven forks of the national list; at most MaxRivals
	Recovering       bool           // the cluster may be missing data that it published
}

// MaxRivals is the number of forks that a Summary can announce.
const MaxRivals = 256

func (*Summary) maxSize() int { return MaxProvinces*128 + cborOverhead }

func (s *Summary) validate() error {
	if len(s.Rivals) > MaxRivals {
		return trust.Refuse(trust.TooLarge, "summary has %d forks, must have at most %d", len(s.Rivals), MaxRivals)
	}

	if len(s.Provinces) > MaxProvinces {
		return trust.Refuse(trust.TooLarge, "summary has %d provinces, must have at most %d",
			len(s.Provinces), MaxProvinces)
	}

	for i, p := range s.Provinces {
		if !p.Province.Valid() {
			return trust.Refuse(trust.Malformed, "summary names %.20q, which is not a province code",
				string(p.Province))
		}

		if i > 0 && s.Provinces[i-1].Province >= p.Province {
			return trust.Refuse(trust.Malformed, "summary is not in ascending order of province")
		}

		if err := checkIntegerRange(p.Epoch, p.Sequence, p.Size); err != nil {
			return err
		}
	}

	return checkIntegerRange(s.NationalSequence, s.Reads)
}

// An ExchangeResponse contains the responder's summary and time, and the heads that the requester
// is missing, in compact form or as envelopes.
type ExchangeResponse struct {
	_       struct{} `cbor:",toarray"`
	Summary Summary
	Heads   [][]byte
	Time    uint64 // milliseconds since 1970-01-01T00:00:00Z
	// Current reports that the response reflects everything that the responder's cluster had stored
	// before the request. It is set only for a requester that is recovering.
	Current bool
}

func (*ExchangeResponse) maxSize() int {
	return (*Summary).maxSize(nil) + (*ExchangeRest).maxSize(nil)
}

func (r *ExchangeResponse) validate() error {
	if err := r.Summary.validate(); err != nil {
		return err
	}

	if err := checkHeads(r.Heads); err != nil {
		return err
	}

	return checkIntegerRange(r.Time)
}

// An ExchangeRest contains the heads that the responder is missing. It ends an exchange.
type ExchangeRest struct {
	_     struct{} `cbor:",toarray"`
	Heads [][]byte
}

// MaxExchangeBytes bounds the heads in one message. A later exchange carries the rest.
const MaxExchangeBytes = 1 << 20

func (*ExchangeRest) maxSize() int      { return MaxExchangeBytes + MaxProvinces*5 + cborOverhead }
func (r *ExchangeRest) validate() error { return checkHeads(r.Heads) }

func checkRefusal(code, detail string) error {
	if len(code) > maxCodeBytes || len(detail) > MaxDetailBytes {
		return trust.Refuse(trust.TooLarge, "refusal code and detail are %d and %d bytes, must be at most %d and %d",
			len(code), len(detail), maxCodeBytes, MaxDetailBytes)
	}

	for _, c := range []byte(code) {
		if c != '-' && (c < 'a' || c > 'z') {
			return trust.Refuse(trust.Malformed,
				"invalid refusal code %.40q: must contain only lowercase letters and hyphens", code)
		}
	}

	return nil
}

func checkHeads(heads [][]byte) error {
	if len(heads) > MaxProvinces {
		return trust.Refuse(trust.TooLarge, "message has %d heads, must have at most %d", len(heads), MaxProvinces)
	}

	return checkItemSizes("head", heads, head.MaxBytes)
}
