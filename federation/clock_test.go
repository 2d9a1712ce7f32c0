package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
)

// A node measures its clock against the others. One province with a wrong clock has no effect.
func TestClockOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.at[shanghai].clockOffset = 40 * time.Second
		w.startAll()
		advanceClock(time.Minute)
		for _, code := range []trust.Province{shanghai, zhejiang, guangdong, sichuan} {
			got, known := w.at[code].node.MedianClockOffset()
			want := time.Duration(0)
			if code == shanghai {
				want = -40 * time.Second
			}

			if diff := got - want; !known || diff.Abs() > 100*time.Millisecond {
				t.Errorf("MedianClockOffset() of %s = %s, %v, want %s", code, got, known, want)
			}
		}

		seen := false
		for _, c := range w.at[zhejiang].node.PeerClockOffsets() {
			if c.Province == shanghai {
				seen = true
				if diff := c.Offset - 40*time.Second; diff.Abs() > 100*time.Millisecond {
					t.Errorf("offset of %s as %s measured it = %s, want 40s", shanghai, zhejiang, c.Offset)
				}
			}
		}

		if !seen {
			t.Errorf("%s has not measured the clock of %s", zhejiang, shanghai)
		}

		metrics := prometheus.NewPedanticRegistry()
		metrics.MustRegister(statusCollector{w.at[shanghai].node})
		families, err := metrics.Gather()
		if err != nil {
			t.Fatalf("Gather(): %v", err)
		}

		if len(families) == 0 {
			t.Fatal("Gather(): no metrics")
		}

		if got := families[0].GetName(); got != "hutong_clock_offset_seconds" {
			t.Fatalf("Gather(): first metric = %q, want hutong_clock_offset_seconds", got)
		}

		if len(families[0].GetMetric()) != 3 {
			t.Fatalf("Gather(): number of peers with an offset = %d, want 3", len(families[0].GetMetric()))
		}

		if got := families[0].GetMetric()[0].GetGauge().GetValue(); got > -39 || got < -41 {
			t.Errorf("hutong_clock_offset_seconds = %v, want about -40", got)
		}
	})
}

// With an even number of offsets, the median is the value nearest to zero between the middle two.
func TestMedianNearestZero(t *testing.T) {
	for _, test := range []struct {
		offsets []time.Duration
		want    time.Duration
	}{
		{[]time.Duration{5}, 5},
		{[]time.Duration{9, -1}, 0},
		{[]time.Duration{9, 3}, 3},
		{[]time.Duration{-9, -3}, -3},
		{[]time.Duration{0, 9}, 0},
		{[]time.Duration{100, 0, -1}, 0},
		{[]time.Duration{100, 90, -1}, 90},
		{[]time.Duration{100, 90, 2, 1}, 2},
		{[]time.Duration{-100, -90, -2, 1}, -2},
	} {
		if got := medianNearestZero(test.offsets); got != test.want {
			t.Errorf("medianNearestZero(%v) = %d, want %d", test.offsets, got, test.want)
		}
	}
}
