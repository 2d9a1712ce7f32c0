package bulk

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxBatchBytes limits the events of a batch, signed or as JSON. Both forms allow 1 MiB; the rest is for the envelope.
const maxBatchBytes = 1000 << 10

// Maximum sizes of an event without its texts.
const (
	signedBytes = 110
	linkBytes   = 130 // added to signedBytes for links or a correction
	jsonBytes   = 560 // with all fields
)

// A batcher splits rows into batches deterministically.
type batcher struct {
	operator bool // the batch is sent as JSON, for the cluster to sign
	rows     []Row
	size     int
	seen     map[eventKey]bool
}

// bytesOf returns the maximum encoded size of a row.
func (g *batcher) bytesOf(row *Row) int {
	texts := len(row.Reason) + len(row.SourceCode)
	switch {
	case g.operator:
		return jsonBytes + 2*texts
	case row.Predecessor != nil || row.Successor != nil || row.Corrects != nil:
		return signedBytes + linkBytes + texts
	}
	return signedBytes + texts
}

// An eventKey must be unique in a batch, because two events with the same key have no defined order.
type eventKey struct {
	kind      statuslog.Kind
	subject   trust.Subject
	effective trust.Time
}

// add appends a row. If the row does not fit, add starts a new batch with it and returns the previous batch.
func (g *batcher) add(row Row) (full []Row) {
	m := eventKey{row.Kind, row.Subject, row.Effective}
	size := g.bytesOf(&row)
	if len(g.rows) == statuslog.MaxEvents || g.size+size > maxBatchBytes || g.seen[m] {
		full = g.flush()
	}
	if g.seen == nil {
		g.seen = map[eventKey]bool{}
	}
	g.rows, g.size, g.seen[m] = append(g.rows, row), g.size+size, true
	return full
}

// flush returns the current batch and starts a new one.
func (g *batcher) flush() []Row {
	rows := g.rows
	*g = batcher{operator: g.operator}
	return rows
}
