package backlog

import "github.com/hutong-project/hutong/trust/status/statuslog"

const (
	// smallEvents is the largest number of events in a small write, such as an officer's decision.
	smallEvents = 8
	// eventBytes is the size of an encoded event without texts.
	eventBytes = 53
	// signatureBytes is added to each write: a receiver spends about as much on a leaf and its
	// signature as on ten events.
	signatureBytes = 512
)

// A Write describes a request to append events.
type Write struct {
	authority string
	number    uint64 // of the signed batch; 0 if the operator numbers it later
	bytes     int
	small     bool
	revokes   bool // an event ends or suspends a validity
}

// Signed describes a batch that its authority has numbered and signed.
func Signed(s *statuslog.SignedBatch) Write {
	w := Unsigned(s.Authority, s.Events)
	w.number = s.Number
	w.bytes = signatureBytes + len(s.Raw)
	return w
}

// Unsigned describes events that the operator will sign.
func Unsigned(authority string, events []statuslog.Event) Write {
	w := Write{authority: authority, bytes: signatureBytes, small: len(events) <= smallEvents}
	for i := range events {
		e := &events[i]
		w.bytes += eventBytes + len(e.Reason) + len(e.SourceStatusCode)
		w.revokes = w.revokes || e.Status.IsFinal() || e.Status == statuslog.StatusSuspended
	}

	return w
}

// The ranks of writes. See fairness.sort for their order.
const (
	smallRevocation = iota
	bulkRevocation
	smallOther
	bulkOther
)

func (w Write) rank() int {
	switch {
	case w.revokes && w.small:
		return smallRevocation
	case w.revokes:
		return bulkRevocation
	case w.small:
		return smallOther
	}

	return bulkOther
}
