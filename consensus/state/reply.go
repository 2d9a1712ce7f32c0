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
	WrongNumber Outcome = 3 // a batch's number is not the one expected
)

// A Reply is the response to a command. It is the same on every node.
type Reply struct {
	_              struct{} `cbor:",toarray"`
	Index          uint64   // of the command in the Raft log
	Outcome        Outcome
	Code           trust.RefusalCode
	Detail         string
	GotNumber      uint64 // with WrongNumber
	ExpectedNumber uint64 // with WrongNumber
	Receipts       []Receipt
}

// A Receipt locates a batch in the log. Position and time are stable, unless a new epoch or
// recovery appends the batch again.
type Receipt struct {
	_          struct{} `cbor:",toarray"`
	Authority  string
	Number     uint64
	Position   uint64
	RecordedAt trust.Time
	RaftIndex  uint64 // Raft index of the command; a node that has applied it has the batch
	Digest     trust.Digest
	LeafIndex  uint64 // a head with a larger size pins the leaf; a new epoch may change the index
	FirstEvent uint32 // index in the batch of the request's first event
	EventCount uint32 // number of the request's events; for a signed batch, all of them
}

// A BatchNumberError is returned when a batch does not have its authority's next number.
type BatchNumberError struct {
	Authority     string
	Got, Expected uint64
}

// Error names both numbers.
func (e *BatchNumberError) Error() string {
	return fmt.Sprintf("%s: got batch number %d for authority %s, expected %d",
		trust.WrongNumber, e.Got, e.Authority, e.Expected)
}

// Unwrap makes a BatchNumberError a refusal too.
func (e *BatchNumberError) Unwrap() error {
	return &trust.Refusal{
		Code:   trust.WrongNumber,
		Detail: fmt.Sprintf("batch number is %d, expected %d", e.Got, e.Expected),
	}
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
	case WrongNumber:
		return &BatchNumberError{Authority: r.Detail, Got: r.GotNumber, Expected: r.ExpectedNumber}
	}

	return nil
}

// replyFromError converts the result of apply into a reply. An error that it returns is fatal.
func replyFromError(err error) (Reply, error) {
	if numberErr, ok := err.(*BatchNumberError); ok {
		return Reply{
			Outcome:        WrongNumber,
			Detail:         numberErr.Authority,
			GotNumber:      numberErr.Got,
			ExpectedNumber: numberErr.Expected,
		}, nil
	}

	if err == errStale {
		return Reply{Outcome: Stale}, nil
	}

	return ReplyFromRefusal(err)
}

// ReplyFromRefusal converts a refusal into a reply. It returns other errors, and nil, unchanged.
func ReplyFromRefusal(err error) (Reply, error) {
	if refusal, ok := trust.AsRefusal(err); ok {
		return Reply{Outcome: Refused, Code: refusal.Code, Detail: refusal.Detail}, nil
	}

	return Reply{}, err
}

// Receipt returns the reply's only receipt.
func (r Reply) Receipt() (Receipt, error) {
	if len(r.Receipts) != 1 {
		return Receipt{}, fmt.Errorf("appending a batch: the cluster's response has %d receipts, expected one",
			len(r.Receipts))
	}

	return r.Receipts[0], nil
}
