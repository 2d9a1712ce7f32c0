package statuslog

import (
	"cmp"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// CRLAuthority is the authority of all events from CRLs. The province's operator signs them after a
// node has verified the CRL, so they do not depend on the authority that delivered it. The leading
// space keeps the name out of trust lists.
const CRLAuthority = " crls"

// checkCRLAuthority keeps the events from CRLs apart from those of authorities (rule B3). It
// validates the event with index i.
func (b *Batch) checkCRLAuthority(i int) error {
	kind := b.Events[i].Kind
	mayComeFromCRL := kind == KindCRL || kind == KindCertificate
	switch {
	case b.Authority != CRLAuthority && kind == KindCRL:
		return trust.Refuse(trust.Malformed, "event %d has kind crl, which only a CRL import may create", i)
	case b.Authority == CRLAuthority && (!b.Operator || !mayComeFromCRL):
		return trust.Refuse(trust.Malformed,
			"invalid kind %d or signer for event %d: CRL events, and no others, must be signed by the operator as %q",
			kind, i, CRLAuthority)
	}

	return nil
}

// CheckCRLFollows checks that a crl event may follow the previous one for the same CA. A CRL may
// follow itself. Refusals: Rollback (a lower number, no number after a numbered CRL, or an earlier
// this-update) and Equivocation (a different CRL with the same number or, without numbers, the same
// time). The number 0 may repeat, because the national roots give it to all their CRLs.
func CheckCRLFollows(prev, next *Event) error {
	order := CompareCRLNumbers(prev.SourceStatusCode, next.SourceStatusCode)
	isNumbered := strings.Trim(next.SourceStatusCode, "0") != ""
	sameTime := prev.Effective == next.Effective
	samePlaceInSeries := order == 0 && (isNumbered || sameTime)
	sameCRL := prev.Reason == next.Reason && sameTime && prev.Expires == next.Expires

	switch {
	case order > 0:
		return trust.Refuse(trust.Rollback, "outdated CRL: its number is %q, but number %q was already imported",
			next.SourceStatusCode, prev.SourceStatusCode)
	case next.Effective < prev.Effective:
		return trust.Refuse(trust.Rollback, "outdated CRL: it is dated %s, but a CRL dated %s was already imported",
			next.Effective, prev.Effective)
	case samePlaceInSeries && !sameCRL:
		return trust.Refuse(trust.Equivocation,
			"conflicting CRL: a different CRL with number %q, dated %s, was already imported",
			prev.SourceStatusCode, prev.Effective)
	}

	return nil
}

// CompareCRLNumbers compares decimal CRL numbers. The empty string is the lowest.
func CompareCRLNumbers(a, b string) int {
	x := strings.TrimLeft(a, "0")
	y := strings.TrimLeft(b, "0")
	return cmp.Or(
		cmp.Compare(len(x), len(y)),
		cmp.Compare(x, y),
		cmp.Compare(min(len(a), 1), min(len(b), 1)), // a missing number sorts below 0
	)
}
