package statuslog

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func TestCheckCRLFollows(t *testing.T) {
	crl := func(number, content string, issuedAt trust.Time) *Event {
		return &Event{
			Kind:             KindCRL,
			Status:           StatusValid,
			SourceStatusCode: number,
			Reason:           content,
			Effective:        issuedAt,
			Expires:          issuedAt + 30*day,
		}
	}

	before := crl("9", "a", monday)
	unnumbered := crl("", "a", monday)
	for _, c := range []struct {
		name         string
		before, next *Event
		want         trust.RefusalCode
	}{
		{"the next one", before, crl("10", "b", monday+1), ""},
		{"many numbers on", before, crl("100000000000000000000000000", "b", monday+1), ""},
		{"of the same second", before, crl("10", "b", monday), ""},
		{"the same again", before, crl("9", "a", monday), ""},
		{"a lower number", before, crl("8", "b", monday+1), trust.Rollback},
		{"a lower number with a zero in front", before, crl("08", "b", monday+1), trust.Rollback},
		{"an earlier time", before, crl("10", "b", monday-1), trust.Rollback},
		{"no number any more", before, crl("", "b", monday+1), trust.Rollback},
		{"the same number, other content", before, crl("9", "b", monday), trust.Equivocation},
		{"the same number, later", before, crl("9", "b", monday+1), trust.Equivocation},
		{
			"the same number, another next update",
			before,
			&Event{SourceStatusCode: "9", Reason: "a", Effective: monday, Expires: monday + 31*day},
			trust.Equivocation,
		},
		{"a number at last", unnumbered, crl("0", "b", monday+1), ""},
		{"zero again, later", crl("0", "a", monday), crl("0", "b", monday+1), ""},
		{"zero again, of the same second", crl("0", "a", monday), crl("0", "b", monday), trust.Equivocation},
		{"none, later", unnumbered, crl("", "b", monday+1), ""},
		{"none, the same", unnumbered, crl("", "a", monday), ""},
		{"none, of the same second", unnumbered, crl("", "b", monday), trust.Equivocation},
		{"none, earlier", unnumbered, crl("", "b", monday-1), trust.Rollback},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := CheckCRLFollows(c.before, c.next)
			if got := refusalCode(err); got != c.want {
				t.Errorf("CheckCRLFollows = %v, want code %q", err, c.want)
			}
		})
	}
}

func refusalCode(err error) trust.RefusalCode {
	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return ""
}

func TestCRLWithTheSameNumberMustHaveTheSameDate(t *testing.T) {
	prev := &Event{SourceStatusCode: "7", Effective: 2 * day}
	next := &Event{SourceStatusCode: "7", Effective: 3 * day}
	if err := CheckCRLFollows(prev, next); err == nil {
		t.Error("CheckCRLFollows() = nil, want a refusal")
	}
}

func TestCRLEventHasNoSuccessor(t *testing.T) {
	e := Event{Kind: KindCRL, Status: StatusValid, Expires: 9 * day, Successor: &Link{Province: "330000"}}
	if err := e.checkCRL(0); err == nil {
		t.Error("checkCRL() = nil, want a refusal")
	}
}
