package statuslog

import (
	"cmp"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// CheckCRLFollows checks that a crl event may follow the previous one for the same CA. A CRL follows itself. Refusals: Rollback (a
// lower number, no number after a numbered CRL, or an earlier this-update) and Equivocation (a different CRL with the same number or,
// without numbers, the same time).
func CheckCRLFollows(before, next *Event) error {
	number := compareNumbers(before.SourceCode, next.SourceCode)
	same := before.Reason == next.Reason && before.Effective == next.Effective && before.Expires == next.Expires
	switch {
	case number > 0:
		return trust.Refuse(trust.Rollback, "CRL number %q after number %q was imported", next.SourceCode, before.SourceCode)
	case next.Effective < before.Effective:
		return trust.Refuse(trust.Rollback, "CRL of %s after one of %s was imported", next.Effective, before.Effective)
	case number == 0 && !same && (next.SourceCode != "" || next.Effective == before.Effective):
		return trust.Refuse(trust.Equivocation, "another CRL with number %q of %s was imported before", before.SourceCode, before.Effective)
	}
	return nil
}

// compareNumbers compares decimal CRL numbers. The empty string is the lowest.
func compareNumbers(a, b string) int {
	x, y := strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y), cmp.Compare(min(len(a), 1), min(len(b), 1)))
}
