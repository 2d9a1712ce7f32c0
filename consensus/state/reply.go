package state

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// Outcome is the result of a command.
type Outcome uint8

// The outcomes, as encoded.
const (
	Applied     Outcome = 0 // the command took effect, now or earlier
	Refused     Outcome = 1 // a check failed; Code and Detail say which
	Stale       Outcome = 2 // the state has changed since the proposer verified: verify again
	NumberWrong Outcome = 3 // a batch's number is not the one expected
)

// A Reply is the response to a command. It is the same on every node.
type Reply struct {
	_        struct{} `cbor:",toarray"`
	Index    uint64   // of the command in the Raft log
	Outcome  Outcome
	Code     trust.RefusalCode
	Detail   string
	Got      uint64 // with NumberWrong
	Expected uint64 // with NumberWrong
	Receipts []Receipt
}

// A Receipt locates a batch in the log. Position and time are stable, unless a new epoch or
// recovery appends the batch again.
type Receipt struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Number    uint64
	Position  uint64
	Recorded  trust.Time
	Index     uint64 // Raft index of the command; a node that has applied it has the batch
	Digest    trust.Digest
	Leaf      uint64 // index of the leaf, which a head with a larger size pins; a new epoch may change it
	First     uint32 // index in the batch of the request's first event
	Count     uint32 // number of the request's events; for a signed batch, all of them
}

// A NumberError is returned when a batch does not have its authority's next number.
type NumberError struct {
	Authority     string
	Got, Expected uint64
}

// Error names both numbers.
func (e *NumberError) Error() string {
	return fmt.Sprintf("%s: batch number %d of authority %s, want %d",
		trust.WrongNumber, e.Got, e.Authority, e.Expected)
}

// Unwrap makes a NumberError a refusal too.
func (e *NumberError) Unwrap() error {
	return &trust.Refusal{Code: trust.WrongNumber, Detail: fmt.Sprintf("number %d, want %d", e.Got, e.Expected)}
}

// Encode returns the wire form of a reply within a cluster.
func (r Reply) Encode() []byte { return encode(r) }

// DecodeReply reverses Encode.
func DecodeReply(b []byte) (r Reply, err error) {
	if err = decode(b, &r); err != nil {
		err = fmt.Errorf("reading a reply: %w", err)
	}

	return r, err
}

// Err returns the reply's refusal, or nil. Stale is not an error: the caller verifies again.
func (r Reply) Err() error {
	switch r.Outcome {
	case Refused:
		return &trust.Refusal{Code: r.Code, Detail: r.Detail}
	case NumberWrong:
		return &NumberError{Authority: r.Detail, Got: r.Got, Expected: r.Expected}
	}

	return nil
}

// replyTo converts the result of apply into a reply. An error that it returns is fatal.
func replyTo(err error) (Reply, error) {
	if number, ok := err.(*NumberError); ok {
		return Reply{Outcome: NumberWrong, Detail: number.Authority, Got: number.Got, Expected: number.Expected}, nil
	}

	if err == errStale {
		return Reply{Outcome: Stale}, nil
	}

	return Refusal(err)
}

// Refusal converts a refusal into a reply. It returns other errors, and nil, unchanged.
func Refusal(err error) (Reply, error) {
	if refused, ok := trust.AsRefusal(err); ok {
		return Reply{Outcome: Refused, Code: refused.Code, Detail: refused.Detail}, nil
	}

	return Reply{}, err
}

// Receipt returns the reply's only receipt.
func (r Reply) Receipt() (Receipt, error) {
	if len(r.Receipts) != 1 {
		return Receipt{}, fmt.Errorf("appending a batch: the cluster's response has %d receipts", len(r.Receipts))
	}

	return r.Receipts[0], nil
}
