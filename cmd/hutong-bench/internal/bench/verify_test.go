//go:build integration

package bench

import (
	"testing"
)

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

	a := &workload{rates: []float64{1, 20, 30}}
	b := &workload{rates: []float64{2, 10, 10}}
	if got := a.ratioTo(b); got != 2 {
		t.Errorf("ratio = %v, want 2: the median of 0.5, 2 and 3", got)
	}
}

// withBenchmarkFixture provides the fixture of the benchmarks below, which exist for profiling.
func withBenchmarkFixture(b *testing.B, use func(*fixture)) {
	err := withFixture(b.Context(), fixtureIssuers, func(s *fixture) error {
		use(s)
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}

func benchmarkWorkload(b *testing.B, name string, l *workload) {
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
	withBenchmarkFixture(b, func(s *fixture) {
		all := must(s.grantFormats(b.Context())).makeDocuments(Formats)
		for _, format := range Formats {
			benchmarkWorkload(b, format+"/raw", newRawWorkload(all[format]))
			benchmarkWorkload(b, format+"/verdict", newPerCoreWorkload(all[format], s.verifyDocument))
		}
	})
}

func BenchmarkLicences(b *testing.B) {
	withBenchmarkFixture(b, func(s *fixture) {
		seals := must(s.grantFormats(b.Context()))
		for _, mix := range licenceMixes {
			all := seals.makeLicences(mix)
			benchmarkWorkload(b, string(mix)+"/raw", newRawWorkload(all))
			benchmarkWorkload(b, string(mix)+"/verdict", newPerCoreWorkload(all, s.verifyDocument))
		}
	})
}

func BenchmarkVerdict(b *testing.B) {
	withBenchmarkFixture(b, func(s *fixture) {
		benchmarkWorkload(b, "raw", newPerCoreWorkload(s.signatures(), (*signature).verifyWithLibrary))
		benchmarkWorkload(b, "signature", newPerCoreWorkload(s.signatures(), (*signature).verify))
		benchmarkWorkload(b, "process", newPerCoreWorkload(s.validCodes, s.verifyCode))
		err := s.withServer(func(h *server) error {
			benchmarkWorkload(b, "http", h.newSingleWorkload(s.validCodes))
			return nil
		})
		if err != nil {
			b.Fatal(err)
		}
	})
}
