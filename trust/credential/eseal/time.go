package eseal

import (
	"bytes"
	"regexp"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// textTime matches the digits of a GeneralizedTime or UTCTime, with optional separators, fraction
// and zone.
var textTime = regexp.MustCompile(
	`^(\d{4}|\d{2})[-/.]?(\d{2})[-/.]?(\d{2})[ T]?(\d{2}):?(\d{2}):?(\d{2})(?:[.,]\d{1,9})?(Z|[+-]\d{2}:?\d{2})?$`,
)

// ParseTimeText parses the time formats found in Signature.xml and in v1 structures, such as
// 20200723130907.763Z, 20221031141634, 2020-07-16 16:04:27 and 2020-01-25T07:31:56.377. It drops
// fractions. A time without a zone is read as UTC+8, and zoned is false. Two-digit years are 1950 to 2049.
func ParseTimeText(s string) (t trust.Time, zoned, ok bool) {
	m := textTime.FindStringSubmatch(strings.TrimSpace(s))
	if m == nil {
		return 0, false, false
	}

	year := m[1]
	if len(year) == 2 {
		if year < "50" {
			year = "20" + year
		} else {
			year = "19" + year
		}
	}

	zone := strings.ReplaceAll(m[7], ":", "")
	zoned = zone != ""
	switch zone {
	case "":
		zone = "+0800"
	case "Z":
		zone = "+0000"
	}

	parsed, err := time.Parse("20060102150405-0700", year+m[2]+m[3]+m[4]+m[5]+m[6]+zone)
	if err != nil || parsed.UTC().Year() < 1 || parsed.UTC().Year() > 9999 {
		return 0, false, false
	}

	return trust.TimeOf(parsed), zoned, true
}

// time reads a UTCTime or GeneralizedTime. The number of digits decides whether the year has two or
// four. A type other than want, or the digits of the other type, is a defect.
func (r *reader) time(want asn1.Tag, what string) trust.Time {
	kind := asn1.GeneralizedTime
	digits := 14
	if r.peek(asn1.UTCTime) {
		kind = asn1.UTCTime
		digits = 12
	}

	text := r.enter(kind, what).rest
	found := len(text) - len(bytes.TrimLeft(text, "0123456789"))
	if found != 12 && found != 14 {
		r.malformed("%s, want a time to the second", what)
	}

	t := r.timeText(text, what)
	if kind != want || found != digits {
		r.note(TimeKindUnusual)
	}

	return t
}

func (f *findings) timeText(text []byte, what string) trust.Time {
	if len(text) > 40 {
		f.malformed("%s: too long for a time", what)
		return 0
	}

	t, zoned, ok := ParseTimeText(string(text))
	if !ok {
		f.malformed("%s, want a time to the second", what)
	} else if !zoned {
		f.note(TimeWithoutZone)
	}

	return t
}

// timeInfo reads the signing time. It is a GeneralizedTime or, in v1, a BIT STRING that contains a
// UTCTime, text or a time stamp. For a time stamp it returns genTime without verifying the
// signature, or zero if genTime is unreadable.
func (r *reader) timeInfo() trust.Time {
	const what = "timeInfo"
	if !r.peek(asn1.BIT_STRING) {
		return r.time(asn1.GeneralizedTime, what)
	}

	inner := reader{rest: r.bits(what), findings: r.findings}
	switch {
	case inner.peek(asn1.UTCTime), inner.peek(asn1.GeneralizedTime):
		t := inner.time(asn1.UTCTime, what)
		inner.end(what)
		return t
	case inner.peek(asn1.SEQUENCE):
		r.note(TimeStampUnproved)
		if stamp, _, rest := readToken(inner.rest); rest.err == nil {
			return stamp.Time
		}

		return 0 // a vendor's own format: the time in the signed XML applies
	}

	r.note(TimeAsText)
	return r.timeText(inner.rest, what)
}
