package fields

import (
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func TestLookupIgnoresCaseAndSeparators(t *testing.T) {
	const unknownField = 0
	for field, spellings := range namesByField {
		for _, name := range spellings {
			if got := Lookup(strings.ToUpper(name) + "："); got != Field(field) {
				t.Errorf("Lookup(%q) = %d, want %d", name, got, field)
			}
		}
	}

	for name, want := range map[string]Field{
		"certificate_type_code": TypeCode,
		"证照\u3000编号 ":           Number,
		"住址":                    unknownField,
		"":                      unknownField,
	} {
		if got := Lookup(name); got != want {
			t.Errorf("Lookup(%q) = %d, want %d", name, got, want)
		}
	}
}

// Each text is parsed as a start and as an expiry. The map's key is the two expected results.
func TestDates(t *testing.T) {
	const (
		day        = "2026-05-31T16:00:00Z 2026-06-01T15:59:59Z"
		none       = "none none"
		unreadable = "unreadable unreadable"
	)
	for want, texts := range map[string][]string{
		day: {
			"2026-06-01",
			"20260601",
			"2026年6月1日",
			"2026/6/1",
			"2026.06.01",
			"2026-06-01 00:00:00",
			"2026-06-01 0:00",
			"20260601000000",
			"2026-06-01T00:00:00.000+08:00",
			"2026-06-01 00:00:00+08",
			"2026-05-31 16:00:00+00",
		},
		none: {
			"", "长期", "null", "/", "9999-12-31", "10000-01-01 07:59:59+08", "0000-00-00 00:00:00",
			"1970-01-01 08:00:00", "1899-12-30", "infinity",
		},
		unreadable: {
			"2026111", "2026-02-30", "2026-06", "2026-12", "2026.11", "年底", "2026-06-01 25:00",
			"2026-06-01 至 2027-06-01",
		},

		"2026-06-01T02:30:00Z 2026-06-01T02:30:00Z": {
			"2026-06-01 10:30",
			"2026-06-01T02:30:00Z",
			"20260601103000+0800",
		},
	} {
		formatResult := func(at trust.Time, ok bool) string {
			if !ok {
				return "unreadable"
			} else if at.IsZero() {
				return "none"
			}

			return at.String()
		}

		for _, text := range texts {
			start := formatResult(ParseStart(text, trust.ChinaZone))
			got := start + " " + formatResult(ParseExpiry(text, trust.ChinaZone))
			if got != want {
				t.Errorf("ParseStart and ParseExpiry of %q = %s, want %s", text, got, want)
			}
		}
	}
}

func FuzzDates(f *testing.F) {
	f.Add("2026-06-01 00:00:00+08")
	f.Fuzz(func(t *testing.T, text string) {
		start, ok := ParseStart(text, trust.ChinaZone)
		if end, alsoOK := ParseExpiry(text, trust.ChinaZone); ok && (!alsoOK || end.Sub(start).Abs() > 72*time.Hour) {
			t.Errorf("%q starts at %s and ends at %s, %t", text, start, end, alsoOK)
		}
	})
}
