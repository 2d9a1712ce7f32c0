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

// profiled provides the fixture of the benchmarks below, which exist for profiling.
func profiled(b *testing.B, use func(*fixture)) {
	err := withFixture(b.Context(), fixtureIssuers, func(s *fixture) error {
		use(s)
		return nil
	})
	if err != nil {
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
		all := must(s.grantFormats(b.Context())).makeDocuments(Formats)
		for _, format := range Formats {
			repeat(b, format+"/raw", newRawWorkload(all[format]))
			repeat(b, format+"/verdict", newPerCoreWorkload(all[format], s.verifyDocument))
		}
	})
}

func BenchmarkLicences(b *testing.B) {
	profiled(b, func(s *fixture) {
		seals := must(s.grantFormats(b.Context()))
		for _, mix := range licenceMixes {
			all := seals.makeLicences(mix)
			repeat(b, string(mix)+"/raw", newRawWorkload(all))
			repeat(b, string(mix)+"/verdict", newPerCoreWorkload(all, s.verifyDocument))
		}
	})
}

func BenchmarkVerdict(b *testing.B) {
	profiled(b, func(s *fixture) {
		repeat(b, "raw", newPerCoreWorkload(s.signatures(), (*signature).verifyWithLibrary))
		repeat(b, "signature", newPerCoreWorkload(s.signatures(), (*signature).verify))
		repeat(b, "process", newPerCoreWorkload(s.validCodes, s.verifyCode))
		err := s.withServer(func(h *server) error {
			repeat(b, "http", h.newSingleWorkload(s.validCodes))
			return nil
		})
		if err != nil {
			b.Fatal(err)
		}
	})
}
