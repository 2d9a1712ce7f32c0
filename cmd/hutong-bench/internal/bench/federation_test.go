package bench

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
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

// The smallest federation runs all stages and reports every figure.
func TestFederationOfTwo(t *testing.T) {
	tier.Integration.Require(t)
	if testing.Short() {
		t.Skip("starts nodes")
	}
	report, err := Federation(t.Context(), FederationOptions{
		Provinces: []int{2}, Samples: 1, Events: []int{2000}, Singles: 40, Progress: func(string) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	f, q := report.Figures, report.Ratios
	for name, value := range map[string]float64{
		"in_step_s": f.InSync, "everywhere_p99_ms_idle": f.IdleP99, "everywhere_p99_ms_loaded": f.LoadedP99, "loaded_events_per_s": f.Loaded,
		"wire_bytes_per_event": f.WirePerEvent, "encoded_bytes_per_event": f.EncodedPerEvent, "goroutines_per_node": f.Goroutines,
		"local_bulk_events_per_s": f.LocalBulk, "catchup_events_per_s": f.Bulk, "wire_over_encoded": q.Wire, "catchup_over_local": q.CatchUp,
	} {
		if value <= 0 {
			t.Errorf("%s = %v, want it measured", name, value)
		}
	}
	if q.Wire < 1 {
		t.Errorf("wire_over_encoded = %v, want at least 1: every leaf went to the other province", q.Wire)
	}
	encoded, err := json.Marshal(report)
	if err != nil {
		t.Fatal(err)
	}
	var read struct{ Figures, Ratios map[string]float64 }
	if err := json.Unmarshal(encoded, &read); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"everywhere_p99_ms_idle", "everywhere_p99_ms_loaded", "rss_mib_per_node", "provinces", "samples", "cores"} {
		if _, ok := read.Figures[name]; !ok {
			t.Errorf("the JSON object has no figures.%s", name)
		}
	}
	for _, name := range []string{"wire_over_encoded", "catchup_over_local", "catchup_singles_over_local"} {
		if _, ok := read.Ratios[name]; !ok {
			t.Errorf("the JSON object has no ratios.%s", name)
		}
	}
	var printed bytes.Buffer
	report.Print(&printed)
	for line := range strings.Lines(printed.String()) {
		if utf8.RuneCountInString(line) > 100 {
			t.Errorf("Print wrote a line of %d characters, want at most 100: %s", utf8.RuneCountInString(line), line)
		}
	}
}

func TestOverloadOfTwo(t *testing.T) {
	tier.Integration.Require(t)
	report, err := Overloaded(t.Context(), OverloadOptions{Provinces: []int{2}, Duration: time.Second, Batch: 32, Progress: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	f := report.Figures
	if min(f.Accepted, f.Max, f.BatchMax, f.Receipt) <= 0 || f.Receipt > max(f.Max, f.BatchMax) {
		t.Errorf("figures = %+v, want them measured, and no receipt before its request", f)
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
