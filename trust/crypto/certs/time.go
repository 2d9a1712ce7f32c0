package certs

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

var errTime = errors.New("neither a UTCTime nor a GeneralizedTime with whole seconds")

// readTime reads a UTCTime or GeneralizedTime (RFC 5280, section 4.1.2.5). It also accepts UTC
// offsets and a UTCTime without seconds, which older CAs write.
func readTime(s *cryptobyte.String) (trust.Time, error) {
	var content cryptobyte.String
	var tag asn1.Tag
	if !s.ReadAnyASN1(&content, &tag) || (tag != asn1.UTCTime && tag != asn1.GeneralizedTime) {
		return 0, errTime
	}

	r := digitReader{rest: content}
	var year int
	if tag == asn1.GeneralizedTime {
		year = r.pair()*100 + r.pair()
	} else if year = 1900 + r.pair(); year < 1950 {
		year += 100
	}

	month := r.pair()
	day := r.pair()
	hour := r.pair()
	minute := r.pair()
	second := 0
	if tag == asn1.GeneralizedTime || (len(r.rest) > 0 && r.rest[0] >= '0' && r.rest[0] <= '9') {
		second = r.pair()
	}

	offset := r.zone()
	t := time.Date(year, time.Month(month), day, hour, minute, second, 0, time.UTC)
	if r.bad ||
		len(r.rest) > 0 ||
		t.Month() != time.Month(month) ||
		t.Day() != day ||
		hour > 23 ||
		minute > 59 ||
		second > 59 {
		return 0, errTime
	}

	t = t.Add(-offset)
	if year := t.Year(); year < 1 || year > 9999 {
		return 0, fmt.Errorf("year %d", year)
	}

	return trust.TimeOf(t), nil
}

// A digitReader consumes pairs of digits from rest.
type digitReader struct {
	rest []byte
	bad  bool // set on unexpected input
}

func (r *digitReader) pair() int {
	if len(r.rest) < 2 || r.rest[0] < '0' || r.rest[0] > '9' || r.rest[1] < '0' || r.rest[1] > '9' {
		r.bad = true
		return 0
	}

	n := 10*int(r.rest[0]-'0') + int(r.rest[1]-'0')
	r.rest = r.rest[2:]
	return n
}

// zone reads Z or a non-zero UTC offset.
func (r *digitReader) zone() time.Duration {
	if len(r.rest) == 0 {
		r.bad = true
		return 0
	}

	sign := r.rest[0]
	r.rest = r.rest[1:]
	if sign == 'Z' {
		return 0
	}

	hours := r.pair()
	minutes := r.pair()
	offset := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
	r.bad = r.bad || (sign != '+' && sign != '-') || hours > 23 || minutes > 59 || offset == 0
	if sign == '-' {
		return -offset
	}

	return offset
}
