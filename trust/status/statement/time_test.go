package statement_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/status/statement"
)

func TestParseTime(t *testing.T) {
	const none = "0001-01-01T00:00:00Z"
	for text, want := range map[string]string{
		"2026-12-26 16:52:17+08":       "2026-12-26T08:52:17Z",
		"2026-12-26 16:52:17.25+05:30": "2026-12-26T11:22:17.25Z",
		"2026-12-26T16:52:17Z":         "2026-12-26T16:52:17Z",
		"2026-12-26T16:52:17-0100":     "2026-12-26T17:52:17Z",
		"2026-12-26 16:52:17":          "2026-12-26T08:52:17Z",
		"2026/1/2 9:05":                "2026-01-02T01:05:00Z",
		"2026/1/2":                     "2026-01-01T16:00:00Z",
		"2026-12-26":                   "2026-12-25T16:00:00Z",
		"2026年12月26日":                  "2026-12-25T16:00:00Z",
		"2026年1月2日  9:05:01.000002":    "2026-01-02T01:05:01.000002Z",
		"2026-12-26 16:52:17.5 +08:00": "2026-12-26T08:52:17.5Z",
		"1965-03-01":                   none,
		"NULL":                         none,
		"20261226":                     "2026-12-25T16:00:00Z",
		"":                             none,
		"长期":                           none,
		"infinity":                     none,
		"0000-00-00 00:00:00":          none,
		"1970-01-01 08:00:00":          none,
		"9999-12-31":                   none,
		"10000-01-01 07:59:59+08":      none,
		"1900-01-01 00:00:00+08:05:43": none,
	} {
		t.Run(fmt.Sprintf("accepts %q", text), func(t *testing.T) {
			got, err := statement.ParseTime(text, trust.ChinaZone)
			if err != nil || got.UTC().Format(time.RFC3339Nano) != want {
				t.Errorf("ParseTime(%q) = %v, %v, want %s", text, got, err, want)
			}
		})
	}

	for _, text := range []string{
		"yesterday", "2026-02-30 00:00:00+08", "2026-12-26 16:52:17 CST",
		"30-JUN-28", "6/30/2028", "0228-06-30", "1840101123456",
	} {
		t.Run(fmt.Sprintf("rejects %q", text), func(t *testing.T) {
			if _, err := statement.ParseTime(text, trust.ChinaZone); !errors.Is(err, statement.ErrInvalidTime) {
				t.Errorf("ParseTime(%q) = %v, want %v", text, err, statement.ErrInvalidTime)
			}
		})
	}
}

// FuzzParseTime checks that a cell means the same as that text does on a licence.
func FuzzParseTime(f *testing.F) {
	f.Add("2028年6月30日")
	f.Add("2026-12-26 16:52:17.25+07")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := statement.ParseTime(text, trust.ChinaZone)
		want, ok := fields.ParseStart(text, trust.ChinaZone)
		if ok && want.Std().Year() > 1970 && trust.TimeOf(got) != want {
			t.Errorf("ParseTime(%q) = %s, %v, want %s", text, got, err, want)
		}
	})
}
