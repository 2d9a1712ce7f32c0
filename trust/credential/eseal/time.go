package eseal

import (
	"bytes"
	"regexp"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// timeTextPattern matches the digits of a GeneralizedTime or UTCTime, with optional separators,
// fraction and zone.
var timeTextPattern = regexp.MustCompile(
	`^(\d{4}|\d{2})[-/.]?(\d{2})[-/.]?(\d{2})[ T]?(\d{2}):?(\d{2}):?(\d{2})(?:[.,]\d{1,9})?(Z|[+-]\d{2}:?\d{2})?$`)

// ParseTimeText parses the time formats found in Signature.xml and in v1 structures, such as
// 20200723130907.763Z, 20221031141634, 2020-07-16 16:04:27 and 2020-01-25T07:31:56.377. It drops
// fractions. A time without a zone is read as UTC+8, and hasZone is false. Two-digit years are 1950
// to 2049.
func ParseTimeText(s string) (t trust.Time, hasZone, ok bool) {
	match := timeTextPattern.FindStringSubmatch(strings.TrimSpace(s))
	if match == nil {
		return 0, false, false
	}

	year := match[1]
	if len(year) == 2 {
		if year < "50" {
			year = "20" + year
		} else {
			year = "19" + year
		}
	}

	zone := strings.ReplaceAll(match[7], ":", "")
	hasZone = zone != ""
	switch zone {
	case "":
		zone = "+0800"
	case "Z":
		zone = "+0000"
	}

	parsed, err := time.Parse("20060102150405-0700", year+match[2]+match[3]+match[4]+match[5]+match[6]+zone)
	if err != nil || parsed.UTC().Year() < 1 || parsed.UTC().Year() > 9999 {
		return 0, false, false
	}

	return trust.TimeOf(parsed), hasZone, true
}

// readTime reads a UTCTime or GeneralizedTime. The number of digits decides whether the year has
// two or four. A type other than wantTag, or the digits of the other type, is a defect.
func (r *reader) readTime(wantTag asn1.Tag, field string) trust.Time {
	tag := asn1.GeneralizedTime
	wantDigits := 14
	if r.nextHasTag(asn1.UTCTime) {
		tag = asn1.UTCTime
		wantDigits = 12
	}

	text := r.enter(tag, field).rest
	digitCount := len(text) - len(bytes.TrimLeft(text, "0123456789"))
	if digitCount != 12 && digitCount != 14 {
		r.failMalformed("%s: expected a time with seconds", field)
	}

	t := r.parseTime(text, field)
	if tag != wantTag || digitCount != wantDigits {
		r.addDefect(TimeKindUnusual)
	}

	return t
}

func (s *parseState) parseTime(text []byte, field string) trust.Time {
	if len(text) > 40 {
		s.failMalformed("%s: too long for a time", field)
		return 0
	}

	t, hasZone, ok := ParseTimeText(string(text))
	if !ok {
		s.failMalformed("%s: expected a time with seconds", field)
	} else if !hasZone {
		s.addDefect(TimeWithoutZone)
	}

	return t
}

// readTimeInfo reads the signing time. It is a GeneralizedTime or, in v1, a BIT STRING that
// contains a UTCTime, text or a timestamp. For a timestamp it returns genTime without verifying the
// signature, or zero if genTime is unreadable.
func (r *reader) readTimeInfo() trust.Time {
	const field = "timeInfo"
	if !r.nextHasTag(asn1.BIT_STRING) {
		return r.readTime(asn1.GeneralizedTime, field)
	}

	inner := reader{rest: r.readBitString(field), parseState: r.parseState}
	switch {
	case inner.nextHasTag(asn1.UTCTime), inner.nextHasTag(asn1.GeneralizedTime):
		t := inner.readTime(asn1.UTCTime, field)
		inner.expectEnd(field)
		return t
	case inner.nextHasTag(asn1.SEQUENCE):
		r.addDefect(TimestampUnproved)
		if stamp, _, rest := readTimestampToken(inner.rest); rest.err == nil {
			return stamp.Time
		}

		return 0 // a vendor's own format: the time in the signed XML applies
	}

	r.addDefect(TimeAsText)
	return r.parseTime(inner.rest, field)
}
