package trust_test

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func TestParseTime(t *testing.T) {
	for s, want := range map[string]trust.Time{
		"1970-01-01T00:00:00Z": 0,
		"2026-11-22T08:00:00Z": 1_795_334_400,
		"2028-02-29T23:59:59Z": 1_835_481_599,
		"0001-01-01T00:00:00Z": -62_135_596_800,
		"9999-12-31T23:59:59Z": 253_402_300_799,
	} {
		if got, err := trust.ParseTime(s); err != nil || got != want || got.String() != s {
			t.Errorf("ParseTime(%s) = %d (%s), %v, want %d", s, got, got, err, want)
		}

		if got := want.Std().Format(time.RFC3339); got != s {
			t.Errorf("%d is %s for the standard library, want %s", want, got, s)
		}
	}

	for _, s := range []string{
		"", "2026-11-22", "2026-11-22T08:00:00", "2026-11-22t08:00:00z", "2026-11-22 08:00:00Z",
		"2026-11-22T08:00:00+00:00", "2026-11-22T08:00:00.0Z", "2026-11-22T08:00:60Z", "2026-11-22T24:00:00Z",
		"2026-11-31T08:00:00Z", "2027-02-29T08:00:00Z", "2026-00-22T08:00:00Z", "2026-13-22T08:00:00Z",
		"2026-11-00T08:00:00Z", "0000-11-22T08:00:00Z", "10000-01-01T00:00:00Z",
		"-001-01-01T00:00:00Z", "2026-11-22T08:00:0 Z", "２026-11-22T08:00:00Z",
	} {
		if got, err := trust.ParseTime(s); err == nil {
			t.Errorf("ParseTime(%q) = %s, want an error", s, got)
		}
	}
}

func TestInvalidTimes(t *testing.T) {
	for time, want := range map[trust.Time]string{
		253_402_300_800: "10000-01-01T00:00:00Z",
		-62_198_755_200: "-1-01-01T00:00:00Z",
	} {
		if got := time.String(); got != want {
			t.Errorf("%d = %s, want %s, for errors", int64(time), got, want)
		}
	}
}
