//go:build integration

package bench

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"testing"
	"time"
)

func TestMetric(t *testing.T) {
	text := "# TYPE a counter\na{direction=\"sent\"} 1.5e+06\na{direction=\"received\"} 2\n"
	if got, err := metric(text, `a{direction="sent"}`); got != 1.5e6 || err != nil {
		t.Errorf("metric(sent) = %v, %v; want 1.5e6", got, err)
	}
	if _, err := metric(text, "a"); err == nil {
		t.Error("metric(a name without its labels) = nil, want an error")
	}
}

func TestShares(t *testing.T) {
	got := shares([]time.Duration{3 * time.Millisecond, time.Millisecond})
	if len(got) != 2 || got[0] != (point{1, 50}) || got[1] != (point{3, 100}) {
		t.Errorf("shares(3 ms, 1 ms) = %v, want 1 ms at 50 and 3 ms at 100", got)
	}
}

// The plot is well-formed XML, also with one sample and without a curve.
func TestPlotIsSVG(t *testing.T) {
	for _, r := range []*FederationReport{
		{Spreads: []*Spread{{Provinces: 2, idle: []time.Duration{time.Millisecond}}}},
		{
			Spreads: []*Spread{
				{Provinces: 4, IdleP50: 10, IdleP99: 12},
				{Provinces: 34, IdleP50: 20, IdleP99: 32, idle: []time.Duration{1, 2}, loaded: []time.Duration{3e9}},
			},
			CatchUps: []*CatchUp{{Events: 1000}, {Events: 4000, curve: []point{{0, 0}, {1.5, 4000}}}},
		},
	} {
		var b bytes.Buffer
		if err := r.Plot(&b); err != nil {
			t.Fatal(err)
		}
		d, elements := xml.NewDecoder(&b), 0
		for {
			token, err := d.Token()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatalf("reading the plot: %v", err)
			}
			if _, ok := token.(xml.StartElement); ok {
				elements++
			}
		}
		if elements < 80 {
			t.Errorf("the plot has %d elements, want four diagrams", elements)
		}
	}
}

// With fewer than 100 samples, the 99th percentile is the maximum.
func TestPercentilesOfFew(t *testing.T) {
	for _, test := range []struct{ n, p50, p99 int }{{1, 1, 1}, {2, 1, 2}, {12, 6, 12}, {100, 50, 99}, {1000, 500, 990}} {
		var took []time.Duration
		for i := range test.n {
			took = append(took, time.Duration(i+1))
		}
		p50, p99 := latencies(took).percentiles(1, 0)
		if int(p50) != test.p50 || int(p99) != test.p99 {
			t.Errorf("percentiles of 1 to %d = %v, %v; want %d, %d", test.n, p50, p99, test.p50, test.p99)
		}
	}
}
