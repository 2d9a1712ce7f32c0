//go:build release

package benchmarks

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkGrowthWithIssuers measures verdicts per second in process, on codes from all issuers in
// turn. verdict/raw is that rate over the rate of the SM2 library alone; compare it between sizes.
func BenchmarkGrowthWithIssuers(b *testing.B) {
	for _, issuerCount := range selectSizes(1, 8, 64, 256, 1000) {
		b.Run(fmt.Sprint("issuers=", issuerCount), func(b *testing.B) {
			f := startFixture(b, issuerCount)
			measureVerdicts(b, newPerCoreWorkload(f.validCodes, f.verifyCode), f.newLibraryWorkload())
		})
	}
}

// BenchmarkGrowthWithEvents does the same for the length of the status log. It also reports the
// bytes of disk per event, and the median seconds of a lookup that is unlikely to be cached.
func BenchmarkGrowthWithEvents(b *testing.B) {
	f := startFixture(b, fixtureIssuers)
	for _, eventCount := range selectEventCounts(10_000, 1_000_000, 10_000_000) {
		b.Run(fmt.Sprint("events=", eventCount), func(b *testing.B) {
			log := newSyntheticLog(b, f, eventCount)
			for _, code := range f.validCodes { // warms the caches, as in a serving node
				if err := log.verify(code); err != nil {
					b.Fatal(err)
				}
			}

			measureVerdicts(b, newPerCoreWorkload(f.validCodes, log.verify), f.newLibraryWorkload())
			b.ReportMetric(float64(trusttest.Must(diskBytes(log.dir)))/float64(log.eventCount()), "disk-B/event")
			b.ReportMetric(median(log.timeLookups(b)).Seconds(), "lookup-sec")
		})
	}
}

// timeLookups looks up a small random sample of the generated subjects.
func (l *syntheticLog) timeLookups(b *testing.B) (durations latencies) {
	const maxSampleSize = 1 << 16
	for range min(maxSampleSize, l.eventCount()/10) {
		if err := durations.measure(func() error { return l.lookUp(rand.N(l.eventCount())) }); err != nil {
			b.Fatal(err)
		}
	}

	return durations
}

// lookUp checks that the rank-th smallest subject has exactly its generated event.
func (l *syntheticLog) lookUp(rank uint64) error {
	entries, err := state.Events(l.view, &l.province, "", statuslog.KindCredential, l.subject(rank))
	if err != nil {
		return err
	}

	if want := l.eventRef(rank); len(entries) != 1 || entries[0].Ref != want {
		return fmt.Errorf("%w: found %d events, want one at %+v", errWrongResult, len(entries), want)
	}

	return nil
}

func TestSyntheticLogChecksResults(t *testing.T) {
	log := newSyntheticLog(t, startFixture(t, fixtureIssuers), 2*eventsPerLeaf)
	for _, code := range log.validCodes[:2] { // the log revokes only the first
		log.revokedCodes[code] = !log.revokedCodes[code]
		if err := log.verify(code); !errors.Is(err, errWrongResult) {
			t.Errorf("verify() with the opposite expectation = %v, want %v", err, errWrongResult)
		}
	}

	log.positions[0] = log.positions[1]
	if err := log.lookUp(0); !errors.Is(err, errWrongResult) {
		t.Errorf("lookUp() with a wrong position = %v, want %v", err, errWrongResult)
	}
}
