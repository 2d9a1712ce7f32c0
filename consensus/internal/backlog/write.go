package backlog

import "github.com/hutong-project/hutong/trust/status/statuslog"

const (
	// maxSmallWriteEvents is the largest number of events in a small write, such as an officer's
	// decision.
	maxSmallWriteEvents = 8
	// eventBytes is the size of an encoded event without its text fields.
	eventBytes = 53
	// signatureBytes is added to each write: a receiver spends about as much on a leaf and its
	// signature as on ten events.
	signatureBytes = 512
)

// A Write describes a request to append events.
type Write struct {
	authority     string
	batchNumber   uint64 // 0 if the operator assigns the number later
	bytes         int
	isSmall       bool
	hasRevocation bool // at least one event ends or suspends validity
}

// NewSignedWrite describes a batch that its authority has numbered and signed.
func NewSignedWrite(batch *statuslog.SignedBatch) Write {
	w := NewUnsignedWrite(batch.Authority, batch.Events)
	w.batchNumber = batch.Number
	w.bytes = signatureBytes + len(batch.Raw)
	return w
}

// NewUnsignedWrite describes events that the operator will sign.
func NewUnsignedWrite(authority string, events []statuslog.Event) Write {
	w := Write{authority: authority, bytes: signatureBytes, isSmall: len(events) <= maxSmallWriteEvents}
	for i := range events {
		e := &events[i]
		w.bytes += eventBytes + len(e.Reason) + len(e.SourceStatusCode)
		w.hasRevocation = w.hasRevocation || e.Status.IsFinal() || e.Status == statuslog.StatusSuspended
	}

	return w
}

// The ranks of writes. See fairScheduler.sort for their order.
const (
	rankSmallRevocation = iota
	rankBulkRevocation
	rankSmallOther
	rankBulkOther
)

func (w Write) rank() int {
	switch {
	case w.hasRevocation && w.isSmall:
		return rankSmallRevocation
	case w.hasRevocation:
		return rankBulkRevocation
	case w.isSmall:
		return rankSmallOther
	}

	return rankBulkOther
}
