package rules

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const dayOne trust.Time = 1_700_000_000

func onDay(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }

var placeholderKey = NewRowKey(statuslog.KindCredential, trust.Subject{1})

// A memoryLog is a Reader without reconciled rows.
type memoryLog []statuslog.Entry

func (l memoryLog) Reconciled(RowKey) *Row { return nil }
func (l memoryLog) Pending(RowKey) *Row    { return nil }
func (l memoryLog) HasEvents() bool        { return len(l) > 0 }

func (l memoryLog) History(kind statuslog.Kind, subject trust.Subject) (entries []statuslog.Entry) {
	for _, e := range l {
		if e.Kind == kind && e.Subject == subject {
			entries = append(entries, e)
		}
	}

	return entries
}
