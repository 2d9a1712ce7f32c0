package compare

import (
	"iter"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// A storedRows walks the latest stored row of each key in ascending order. A pending row is later than a
// reconciled one.
type storedRows struct {
	pending, reconciled rowCursor
}

// A rowCursor is a position in one table.
type rowCursor struct {
	row  *rules.Row // nil at the end
	pull func() (*rules.Row, bool)
	stop func()
}

func newRowCursor(rows iter.Seq[*rules.Row]) (c rowCursor) {
	c.pull, c.stop = iter.Pull(rows)
	c.row, _ = c.pull()
	return c
}

// skip moves past the current row if it has the given key.
func (c *rowCursor) skip(key rules.RowKey) {
	if c.row != nil && c.row.Key == key {
		c.row, _ = c.pull()
	}
}

func newStoredRows(v *state.View, scope state.Scope) *storedRows {
	return &storedRows{
		pending:    newRowCursor(v.RowsIn(state.TablePending, scope)),
		reconciled: newRowCursor(v.RowsIn(state.TableReconciled, scope)),
	}
}

// peek returns the current row, or nil at the end.
func (s *storedRows) peek() *rules.Row {
	pending, reconciled := s.pending.row, s.reconciled.row
	if pending == nil || (reconciled != nil && reconciled.Key.Less(pending.Key)) {
		return reconciled
	}

	return pending
}

// next returns the current row, of which there must be one, and moves past it.
func (s *storedRows) next() *rules.Row {
	r := s.peek()
	s.pending.skip(r.Key)
	s.reconciled.skip(r.Key)
	return r
}

func (s *storedRows) close() {
	s.pending.stop()
	s.reconciled.stop()
}
