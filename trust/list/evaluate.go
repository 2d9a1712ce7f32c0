package list

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/national"
)

// Evaluated is a list with what of it counts under one national list. It must not be changed and is then safe for
// concurrent use.
type Evaluated struct {
	*Document
	Anchors []*Anchored     // what counts, in the order of the list
	Refused []RefusedAnchor // what does not, in the order of the list
}

// A RefusedAnchor says why one anchor does not count.
type RefusedAnchor struct {
	ID     string            `json:"id"`
	Code   trust.RefusalCode `json:"code"`   // Malformed, Contradiction, OverClaim or NotChained
	Detail string            `json:"detail"` // for operators

	Certificate *certs.Certificate `json:"-"` // nil: it cannot be read
}

// An Anchored is an anchor that asks for no more than its province may grant and rests on what it must rest on.
// Whether it was granted, in force or intact at some moment is not said.
type Anchored struct {
	Anchor
	Province    trust.Province
	Certificate *certs.Certificate
	Path        []*certs.Certificate // the certificate first, a national root last; the certificate alone when pinned

	pool     *certs.Pool // settled; nil when pinned
	pinned   bool
	subjects map[string]bool
}

// partnerless are the formats that only provinces of GB/T 2260 issue: a partner gets its own formats.
var domesticFormats = []string{"HT1"}

// evaluateWork is what the paths of one list may cost: 20,000 signatures, about a second of one core. The largest list, of 16 MiB,
// holds some 12,000 anchors with certificates of the usual size, and each takes one signature.
const evaluateWork = 2 * budget.Second

// maxRenewals is how many certificates of one CA key may carry paths: more than a key lives to get. A search looks at each of them.
const maxRenewals = 64

// Evaluate says which anchors of d count under the province's entry and the national roots, and why the others do
// not. It is pure and takes about one signature check an anchor and CA. The caller has checked that d is the
// province's (CheckSigned). Statuses are not looked at: a withdrawn anchor counts for the time before.
//
// An anchor is refused when its certificate cannot be read (Malformed), when an end entity has subjects
// (Contradiction), when it claims an issuer of another province, a credential type, a key algorithm or a format
// that the province may not grant (OverClaim), and, in a chained province, when no path leads through CA certificates of this
// list to a national root (NotChained), or when the work that a whole list may cost was spent before one was found (TooCostly).
func Evaluate(d *Document, entry *national.Province, roots []*certs.Certificate) *Evaluated {
	return evaluate(d, entry, roots, budget.New(evaluateWork, nil))
}

func evaluate(d *Document, entry *national.Province, roots []*certs.Certificate, work *budget.Budget) *Evaluated {
	e := &Evaluated{Document: d}
	parsed := make([]*certs.Certificate, len(d.List.Anchors))
	why := make([]error, len(d.List.Anchors))
	var between []*certs.Certificate // that may stand between an anchor and a root
	renewals := make(map[trust.KeyID]int)
	for i := range d.List.Anchors {
		parsed[i], why[i] = certs.Parse(d.List.Anchors[i].Certificate)
		if c := parsed[i]; why[i] == nil && c.CA && mayUse(entry, c) && renewals[c.KeyID()] < maxRenewals {
			renewals[c.KeyID()]++
			between = append(between, c)
		}
	}
	pool := certs.NewPool(roots, between)
	for i := range d.List.Anchors {
		a := &d.List.Anchors[i]
		if why[i] != nil {
			e.refuse(a, nil, trust.Malformed, "certificate: "+why[i].Error())
			continue
		}
		if err := a.checkClaims(parsed[i], entry); err != nil {
			refusal, _ := trust.AsRefusal(err)
			e.refuse(a, parsed[i], refusal.Code, refusal.Detail)
			continue
		}
		path := []*certs.Certificate{parsed[i]}
		pinned := entry.Anchoring == national.Pinned
		if !pinned {
			var err error
			if path, err = pool.Path(parsed[i], certs.PathOptions{Issuer: true}, work); err != nil {
				code := trust.NotChained
				if errors.Is(err, budget.ErrSpent) {
					code = trust.TooCostly
				}
				e.refuse(a, parsed[i], code, err.Error())
				continue
			}
		}
		e.Anchors = append(e.Anchors, anchored(a, entry.Code, path, pinned))
	}
	e.buildPool(roots)
	return e
}

func (e *Evaluated) refuse(a *Anchor, c *certs.Certificate, code trust.RefusalCode, detail string) {
	e.Refused = append(e.Refused, RefusedAnchor{ID: a.ID, Code: code, Detail: detail, Certificate: c})
}

func anchored(a *Anchor, province trust.Province, path []*certs.Certificate, pinned bool) *Anchored {
	x := &Anchored{Anchor: *a, Province: province, Certificate: path[0], Path: path, pinned: pinned}
	x.subjects = make(map[string]bool, len(a.Subjects))
	for _, s := range a.Subjects {
		x.subjects[s] = true
	}
	return x
}

// checkClaims refuses an anchor that asks for more than entry grants.
func (a *Anchor) checkClaims(c *certs.Certificate, entry *national.Province) error {
	if len(a.Subjects) > 0 && !c.CA {
		return trust.Inconsistent("subjects", "%d, for a certificate that is no CA's and speaks for itself alone", len(a.Subjects))
	}
	if !mayUse(entry, c) {
		algorithm, ok := c.Algorithm()
		if !ok {
			return trust.Refuse(trust.OverClaim, "certificate: its key fits none of the admitted algorithms")
		}
		return trust.Refuse(trust.OverClaim, "certificate: %s key, which %s may not use", algorithm, entry.Code)
	}
	if a.HasRole(RoleIssuer) && !entry.MayName(a.Authority) {
		return trust.Refuse(trust.OverClaim, "authority: %q belongs elsewhere, and %s may not list it", a.Authority, entry.Code)
	}
	for _, t := range a.CredentialTypes {
		if !entry.MayGrant(t) {
			return trust.Refuse(trust.OverClaim, "credentialTypes: %q, which %s may not grant", t, entry.Code)
		}
	}
	for _, f := range a.Formats {
		if entry.Code.Partner() && slices.Contains(domesticFormats, f) {
			return trust.Refuse(trust.OverClaim, "formats: %q, which a partner may not grant", f)
		}
	}
	return nil
}

// mayUse reports whether the province may use keys like c's, be it for an anchor or for a CA above one.
func mayUse(entry *national.Province, c *certs.Certificate) bool {
	algorithm, ok := c.Algorithm()
	return ok && slices.Contains(entry.Algorithms, string(algorithm))
}

// SpeaksFor reports whether the anchor speaks for the end entity whose certificate is leaf: the anchor is that very
// certificate, or a CA that names the leaf's organization code or the SM3 of its subject name in subjects. That the CA
// issued the leaf is not looked at.
//
// A CA speaks for its own certificate only where that is pinned or named; for another CA it never speaks.
func (a *Anchored) SpeaksFor(leaf *certs.Certificate) bool {
	itself := leaf.Digest() == a.Certificate.Digest()
	if itself && (a.pinned || !leaf.CA) {
		return true
	}
	if !a.Certificate.CA || leaf.CA && !itself {
		return false
	}
	if code := leaf.OrganizationCode(); code != "" && a.subjects[code] {
		return true
	}
	return a.subjects[leaf.SubjectDigest().String()]
}
