package list

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FindLazily is Find for a verifier without a cluster. It verifies the CAs and one end entity under
// each of their keys. An Indexed verifies the others on first use, with the results of Evaluate.
// Counting includes them.
func FindLazily(d *Document, entry *national.Province, roots []*certs.Certificate) Findings {
	return evaluate(d, entry, roots, budget.New(evaluateWork, nil), true).findings(entry)
}

// Open returns d as an Indexed whose anchors are verified on first use (see FindLazily). It keeps
// d.Raw and nothing else of d.
func Open(d *Document, entry *national.Province, roots []*certs.Certificate) *Indexed {
	f := FindLazily(d, entry, roots)
	raw := d.Raw
	return NewIndexed(Source{Read: func() ([]byte, error) { return raw, nil }}, d.Summary(), &f, roots)
}

// deferrals decides which signatures can wait. That of an end entity can if its result affects no
// other anchor: every key that may have signed it has signed an earlier end entity that counts, so
// its path adds no CA to the list. The zero value lets nothing wait.
type deferrals struct {
	lacking map[certs.Name]map[trust.KeyID]bool // by the name of a CA: its keys without such an end entity
	roots   []*certs.Certificate
}

// newWitnesses lets nothing wait if work might not suffice for all signatures, because each would
// then affect the later anchors.
func newWitnesses(parsed, roots, between []*certs.Certificate, work *budget.Budget) deferrals {
	w := deferrals{map[certs.Name]map[trust.KeyID]bool{}, roots}
	cas := slices.Concat(roots, between)
	for _, ca := range cas {
		if w.lacking[ca.Subject()] == nil {
			w.lacking[ca.Subject()] = map[trust.KeyID]bool{}
		}

		w.lacking[ca.Subject()][ca.CanonicalKeyID()] = true
	}

	var worst budget.Work
	for _, c := range parsed {
		if c != nil {
			worst += budget.Work(len(w.lacking[c.Issuer()])) * (budget.Element + budget.Signature)
		}
	}

	if worst >= work.Remaining() {
		return deferrals{}
	}

	for _, ca := range cas {
		// one signature can fit two such keys, and then their order decides
		if ca.SM2Key() == nil && len(w.lacking[ca.Subject()]) > 1 {
			delete(w.lacking, ca.Subject())
		}
	}

	return w
}

// add notes the path of an anchor that counts.
func (w deferrals) add(path []*certs.Certificate) {
	if !path[0].IsCA && len(path) > 1 {
		delete(w.lacking[path[1].Subject()], path[1].CanonicalKeyID())
	}
}

// canWait reports whether only the signature on c decides about it, and about nothing else.
func (w deferrals) canWait(c *certs.Certificate) bool {
	lacking, named := w.lacking[c.Issuer()]
	return named &&
		len(lacking) == 0 &&
		!c.IsCA &&
		certs.CheckPath([]*certs.Certificate{c}, certs.PathOptions{}) == nil &&
		!slices.ContainsFunc(w.roots, func(root *certs.Certificate) bool { return root.Digest() == c.Digest() })
}

// chainOf verifies the signature that FindLazily left open. It returns the CAs above c.
func (t *table) chainOf(c *certs.Certificate, cas *authorities) ([]*certs.Certificate, error) {
	for _, n := range t.Issuing {
		if chain := cas.chains[n]; chain[0].Subject() == c.Issuer() && c.VerifiesUnder(chain[0]) {
			return chain, nil
		}
	}

	return nil, fmt.Errorf("%w: %w", certs.ErrNoPath, c.SignatureError())
}
