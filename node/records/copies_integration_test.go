//go:build integration

package records

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The holder hangs while more records arrive than the backlog takes. No verdict or query waits for
// the holder, which gets each record once when it responds again.
func TestBacklogOfCopiesIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		advanceClock(time.Minute)
		c.withLock(func() {
			c.onCall = func(ctx context.Context, _, kind string) error {
				if kind != callCopy {
					return nil
				}

				<-ctx.Done()
				return ctx.Err()
			}
		})

		advanceClock(idleFlushInterval + time.Second) // a call hangs now
		const count = maxCopyBacklog + 2
		records := newRecordsOfSubjectB(count, currentTime())
		c.node("a").mustReceive(records[:maxCopyBacklog]...)
		c.node("a").mustReceive(records[maxCopyBacklog:]...)

		startedAt := time.Now()
		c.node("a").RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		trusttest.Must(c.node("a").StoreQueryRecords(newRecordsOfSubjectB(1, currentTime())))
		if waited := time.Since(startedAt); waited != 0 {
			t.Errorf("a verdict and a query waited %v of fake time, want 0", waited)
		}

		synctest.Wait()
		if got := len(c.node("a").copySender.backlog); got > maxCopyBacklog {
			t.Errorf("len(backlog) = %d, want at most %d", got, maxCopyBacklog)
		}

		c.withLock(func() { c.onCall = nil })
		advanceClock(2 * copyTimeout)
		c.assertVerdictRows(count+1, count+1)
	})
}
