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
		got, err := trust.ParseTime(s)
		if err != nil || got != want {
			t.Errorf("ParseTime(%s) = %d, %v, want %d", s, got, err, want)
		}

		if got.String() != s {
			t.Errorf("Time(%d).String() = %s, want %s", got, got, s)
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

func TestTimesOutOfRangeAreStillPrinted(t *testing.T) {
	for time, want := range map[trust.Time]string{
		253_402_300_800: "10000-01-01T00:00:00Z",
		-62_198_755_200: "-1-01-01T00:00:00Z",
	} {
		if got := time.String(); got != want {
			t.Errorf("%d = %s, want %s, for errors", int64(time), got, want)
		}
	}
}

func TestParseRFC3339(t *testing.T) {
	const want = "2016-12-31T23:59:59Z"
	for _, s := range []string{
		"2017-01-01T07:59:59+08:00",
		"2017-01-01 07:59:59.5+08:00",
		"2016-12-31T20:29:59-03:30",
		"2016-12-31T23:59:59-00:00",
		"2016-12-31T23:59:59.999999999999Z",
		"2016-12-31t23:59:59z",
		"2016-12-31T23:59:60Z",
	} {
		if got, err := trust.ParseRFC3339(s); err != nil || got.String() != want {
			t.Errorf("ParseRFC3339(%q) = %s, %v, want %s", s, got, err, want)
		}

		if _, err := trust.ParseTime(s); err == nil {
			t.Errorf("ParseTime(%q) succeeds, want one form in signed formats", s)
		}
	}

	for _, s := range []string{
		"",
		"2026-01-01",
		"2026-02-30T08:00:00Z",
		"2026-01-01T8:00:00+08:00",
		"0001-01-01T00:00:00+08:00",
		"9999-12-31T23:59:59-00:01",
		"2026-01-01T08:00:00",
		"2026-01-01T08:00:00.5",
		"2026-01-01T08:00:00.Z",
		"2026-01-01T08:00:00+0800",
		"2026-01-01T08:00:00 08:00",
		"2026-01-01T08:00:00+24:00",
		"2026-01-01T08:00:00+08:60",
		"2026-01-01T08:00:00ZZ",
	} {
		if got, err := trust.ParseRFC3339(s); err == nil {
			t.Errorf("ParseRFC3339(%q) = %s, want an error", s, got)
		}
	}
}

// FuzzParseRFC3339 checks that an accepted time has a strict form, and equals what package time reads.
func FuzzParseRFC3339(f *testing.F) {
	f.Add("2026-01-01T08:00:00.123+08:00")
	f.Fuzz(func(t *testing.T, s string) {
		got, err := trust.ParseRFC3339(s)
		if err != nil {
			return
		}

		if again, err := trust.ParseTime(got.String()); err != nil || again != got {
			t.Errorf("ParseTime(%s) = %s, %v", got, again, err)
		}

		if want, err := time.Parse(time.RFC3339, s); err == nil && trust.TimeOf(want) != got {
			t.Errorf("ParseRFC3339(%q) = %s, want %s", s, got, want)
		}
	})
}
