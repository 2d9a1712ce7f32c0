package bench

import (
	"bytes"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestVerify runs a short measurement. It does not check speed.
func TestVerify(t *testing.T) {
	tier.Integration.Require(t)
	r, err := Verify(t.Context(), 120*time.Millisecond, "")
	if err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string]float64{
		"raw": r.Figures.Raw, "signature": r.Figures.Signature, "in process": r.Figures.InProcess, "http": r.Figures.HTTP,
		"ratio known key": r.Ratios.KnownKey, "ratio 64 known keys": r.Ratios.KnownKeys64, "ratio batch": r.Ratios.Batch,
		"p50": r.Figures.HTTPP50, "ratio in process": r.Ratios.InProcess, "ratio http": r.Ratios.HTTP,
		"http batch": r.Figures.HTTPBatch, "ratio http batch": r.Ratios.HTTPBatch,
	} {
		if got <= 0 {
			t.Errorf("%s = %v, want above 0", name, got)
		}
	}
	if r.Figures.HTTPP99 < r.Figures.HTTPP50 || r.Figures.InProcessP99 < r.Figures.InProcessP50 {
		t.Errorf("a 99th percentile lies below the median: %+v", r.Figures)
	}
	for _, format := range Formats {
		if f := r.Figures.Formats[format]; f.Raw <= 0 || f.Verdict <= 0 || f.Bytes == 0 || r.Ratios.VerdictOverRaw[format] <= 0 {
			t.Errorf("%s: %+v, ratio %v", format, f, r.Ratios.VerdictOverRaw[format])
		}
	}
	raw, err := strictjson.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"bench":"verify"`, `"figures":{`, `"ratios":{`, `"in_process":`, `"http":`, `"http_batch":`,
		`"known_key_over_gmsm":`, `"known_keys_64_over_gmsm":`, `"batch_over_gmsm":`, `"verdict_over_raw":{"ofd":`, `"ofd_memory_over_unpacked":`} {
		if !strings.Contains(string(raw), want) {
			t.Errorf("JSON %s does not hold %s", raw, want)
		}
	}
	var table bytes.Buffer
	r.Print(&table)
	for line := range strings.Lines(table.String()) {
		if n := utf8.RuneCountInString(strings.TrimRight(line, "\n")); n > 80 {
			t.Errorf("a line of the table has %d characters, want at most 80: %q", n, line)
		}
	}
	t.Logf("\n%s", table.String())
}

// TestLicences runs a short measurement with few licences.
func TestLicences(t *testing.T) {
	tier.Integration.Require(t)
	defer func(all map[Mix]int) { licences = all }(licences)
	licences = map[Mix]int{MixShared: 4 * templates, MixOwnFont: 4 * templates, MixUnshared: 4 * templates}
	r, err := Verify(t.Context(), 60*time.Millisecond, "ofd")
	if err != nil {
		t.Fatal(err)
	}
	for _, mix := range mixes {
		if f := r.Figures.Licences[mix]; f.Raw <= 0 || f.Verdict <= 0 || *r.Ratios.of(mix) <= 0 {
			t.Errorf("%s: %+v, ratio %v, want all above 0", mix, f, *r.Ratios.of(mix))
		}
	}
	if raw, err := strictjson.Marshal(r); err != nil || !strings.Contains(string(raw), `"ofd_shared_over_raw":`) {
		t.Errorf("JSON %s, %v, want ofd_shared_over_raw", raw, err)
	}
}

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		values []float64
		want   float64
	}{
		{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1}, 5}, {[]float64{9, 1, 2}, 2},
	} {
		if got := median(c.values); got != c.want {
			t.Errorf("median(%v) = %v, want %v", c.values, got, c.want)
		}
	}
	a, b := &workload{rates: []float64{1, 20, 30}}, &workload{rates: []float64{2, 10, 10}}
	if got := a.over(b); got != 2 {
		t.Errorf("ratio = %v, want 2: the median of 0.5, 2 and 3", got)
	}
}

// profiled provides the fixture of the benchmarks below, which exist for profiling.
func profiled(b *testing.B, use func(*fixture)) {
	if err := withFixture(b.Context(), issuers, func(s *fixture) error {
		use(s)
		return nil
	}); err != nil {
		b.Fatal(err)
	}
}

func repeat(b *testing.B, name string, l *workload) {
	b.Run(name, func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := l.workers[0].call(); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkFormats(b *testing.B) {
	profiled(b, func(s *fixture) {
		all := must(s.grantFormats(b.Context())).documents(Formats)
		for _, format := range Formats {
			repeat(b, format+"/raw", rawOperations(all[format]))
			repeat(b, format+"/verdict", onAllCores(all[format], s.verifyDocument))
		}
	})
}

func BenchmarkLicences(b *testing.B) {
	profiled(b, func(s *fixture) {
		seals := must(s.grantFormats(b.Context()))
		for _, mix := range mixes {
			all := seals.licences(mix)
			repeat(b, string(mix)+"/raw", rawOperations(all))
			repeat(b, string(mix)+"/verdict", onAllCores(all, s.verifyDocument))
		}
	})
}

func BenchmarkVerdict(b *testing.B) {
	profiled(b, func(s *fixture) {
		repeat(b, "raw", onAllCores(s.signatures(), (*signature).reference))
		repeat(b, "signature", onAllCores(s.signatures(), (*signature).verify))
		repeat(b, "process", onAllCores(s.good, s.verifyCode))
		if err := s.withServer(func(h *server) error {
			repeat(b, "http", h.singles(s.good))
			return nil
		}); err != nil {
			b.Fatal(err)
		}
	})
}
