package pdf

import (
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// dateSeparatorRemover drops the apostrophes of a zone, and the encoding marks of a date that is
// written in UTF-16 or UTF-8.
var dateSeparatorRemover = strings.NewReplacer("'", "", "\xfe\xff", "", "\x00", "", "\ufeff", "")

// parseDate reads a date such as D:20250101120000+08'00' (ISO 32000-2, 7.9.4), or returns 0. It
// needs at least the day. A date without a zone is in China time.
func parseDate(raw []byte) trust.Time {
	text := strings.TrimPrefix(dateSeparatorRemover.Replace(string(raw[:min(len(raw), 64)])), "D:")
	zone := strings.TrimLeft(text, "0123456789")
	digits := text[:len(text)-len(zone)]
	if len(digits) < len("20060102") || len(digits) > len("20060102150405") {
		return 0
	}

	switch {
	case zone == "":
		zone = "+0800"
	case zone[0] == 'Z':
		zone = "+0000"
	}

	t, err := time.Parse("20060102150405-0700", (digits + "000000")[:14]+(zone + "0000")[:5])
	if err != nil || t.Unix() <= 0 {
		return 0
	}

	return trust.TimeOf(t)
}
