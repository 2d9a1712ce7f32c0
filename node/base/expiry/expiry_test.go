package expiry

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func TestRenewalIsDueAfterTwoThirdsOfTheLifetime(t *testing.T) {
	d := Deadline{Name: "list 1", NotBefore: 900, ExpiresAt: 1200, Remedy: "sign another"}
	for now, want := range map[trust.Time]bool{900: false, 1099: false, 1100: true, 1200: true, 5000: true} {
		if got := d.NeedsRenewal(now); got != want {
			t.Errorf("NeedsRenewal(%d) of a lifetime from %d to %d = %v, want %v",
				now, d.NotBefore, d.ExpiresAt, got, want)
		}

		if got := strings.Contains(d.Text(now), d.Remedy); got != want {
			t.Errorf("Text(%d) = %q, want the remedy in it: %v", now, d.Text(now), want)
		}
	}
}

// A lineCounter counts the warnings of a logger in another goroutine.
type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(int64(bytes.Count(line, []byte("needs renewal"))))
	return len(line), nil
}

// A list with a lifetime of 36 days is due after 24. Watch then logs about one warning a day until
// the list is renewed.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log lineCounter
		now := func() trust.Time { return trust.TimeOf(time.Now()) }
		day := trust.Time(24 * 60 * 60)
		var d atomic.Pointer[Deadline]
		renew := func() {
			d.Store(&Deadline{
				Kind:      KindTrustList,
				Province:  "310000",
				Name:      "trust list 1",
				NotBefore: now(),
				ExpiresAt: now() + 36*day,
			})
		}

		renew()
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- Watch(
				ctx,
				func() []Deadline { return []Deadline{*d.Load()} },
				now,
				slog.New(slog.NewTextHandler(&log, nil)),
			)
		}()

		for _, step := range []struct {
			sleepDays    int
			wantWarnings int
		}{
			{sleepDays: 23, wantWarnings: 0},
			{sleepDays: 4, wantWarnings: 3},
			{sleepDays: 12, wantWarnings: 12},
		} {
			time.Sleep(time.Duration(step.sleepDays)*24*time.Hour + time.Second) // fake time
			synctest.Wait()
			if got := int(log.Swap(0)); got < step.wantWarnings || got > 2*(step.wantWarnings+1) {
				t.Errorf("after %d more days the log has %d lines, want about %d", step.sleepDays, got, step.wantWarnings)
			}
		}

		renew()
		time.Sleep(10 * 24 * time.Hour)
		synctest.Wait()
		if got := log.Load(); got > 0 {
			t.Errorf("after the renewal the log has %d lines, want none", got)
		}

		stop()
		if err := <-ended; err != nil {
			t.Errorf("Watch() = %v, want nil", err)
		}
	})
}
