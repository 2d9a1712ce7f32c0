package certs

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

var errInvalidTime = errors.New("expected a UTCTime or a GeneralizedTime with whole seconds")

// readTime reads a UTCTime or GeneralizedTime (RFC 5280, section 4.1.2.5). It also accepts UTC
// offsets and a UTCTime without seconds, which older CAs write.
func readTime(s *cryptobyte.String) (trust.Time, error) {
	var content cryptobyte.String
	var tag asn1.Tag
	if !s.ReadAnyASN1(&content, &tag) || (tag != asn1.UTCTime && tag != asn1.GeneralizedTime) {
		return 0, errInvalidTime
	}

	r := digitReader{rest: content}
	var year int
	if tag == asn1.GeneralizedTime {
		year = r.readTwoDigits()*100 + r.readTwoDigits()
	} else if year = 1900 + r.readTwoDigits(); year < 1950 {
		year += 100
	}

	month := r.readTwoDigits()
	day := r.readTwoDigits()
	hour := r.readTwoDigits()
	minute := r.readTwoDigits()
	second := 0
	if tag == asn1.GeneralizedTime || (len(r.rest) > 0 && r.rest[0] >= '0' && r.rest[0] <= '9') {
		second = r.readTwoDigits()
	}

	offset := r.readZone()
	t := time.Date(year, time.Month(month), day, hour, minute, second, 0, time.UTC)
	if r.failed ||
		len(r.rest) > 0 ||
		t.Month() != time.Month(month) ||
		t.Day() != day ||
		hour > 23 ||
		minute > 59 ||
		second > 59 {
		return 0, errInvalidTime
	}

	t = t.Add(-offset)
	if year := t.Year(); year < 1 || year > 9999 {
		return 0, fmt.Errorf("year %d is out of range", year)
	}

	return trust.TimeOf(t), nil
}

// A digitReader consumes pairs of digits from rest.
type digitReader struct {
	rest   []byte
	failed bool // set on unexpected input
}

func (r *digitReader) readTwoDigits() int {
	if len(r.rest) < 2 || r.rest[0] < '0' || r.rest[0] > '9' || r.rest[1] < '0' || r.rest[1] > '9' {
		r.failed = true
		return 0
	}

	n := 10*int(r.rest[0]-'0') + int(r.rest[1]-'0')
	r.rest = r.rest[2:]
	return n
}

// readZone reads Z or a non-zero UTC offset.
func (r *digitReader) readZone() time.Duration {
	if len(r.rest) == 0 {
		r.failed = true
		return 0
	}

	sign := r.rest[0]
	r.rest = r.rest[1:]
	if sign == 'Z' {
		return 0
	}

	hours := r.readTwoDigits()
	minutes := r.readTwoDigits()
	offset := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
	r.failed = r.failed || (sign != '+' && sign != '-') || hours > 23 || minutes > 59 || offset == 0
	if sign == '-' {
		return -offset
	}

	return offset
}
