package certs

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// MaxPathLength is the maximum number of certificates in a path, including leaf and root. Real
// chains have two to four.
const MaxPathLength = 6

// Errors of Path.
var (
	// ErrNoPath is returned when no path leads from the certificate to a root.
	ErrNoPath = errors.New("no path to a root")
	// ErrNotInForce is returned together with ErrNoPath when neither a certificate nor any renewal
	// of it is in force at the given time.
	ErrNotInForce = errors.New("not in force")
)

// PathOptions are the requirements on a path.
type PathOptions struct {
	// all certificates must be in force at this time; zero skips the check
	At trust.Time
	// all certificates must allow this use
	Use Use
	// the first certificate acts as an issuer: if it is a CA, it counts against path lengths
	FirstIsCertificateIssuer bool
	// Renewed allows the path to start at any certificate with the same name and key.
	Renewed bool
	Avoid   func(*Certificate) bool // if not nil, the path has no certificate for which it returns true
	// SignedBy, if not nil, is a CA whose key is known to have signed the certificate. The
	// signature is not verified again.
	SignedBy *Certificate
}

// Path returns a shortest path from c to a root, starting with c, by the rules of docs/spec.md. If
// c is a root, the path contains only c.
//
// The error wraps ErrNoPath and the reason, or an error from b. After a budget error, a path may
// still exist. A nil b is unlimited. For any input, the pool verifies each signature at most once,
// and a search visits each issuer at most MaxPathLength times.
func (p *Pool) Path(c *Certificate, a PathOptions, b *budget.Budget) ([]*Certificate, error) {
	s := search{pool: p, options: a, fewest: make(map[*issuer]int), reason: ErrIssuerName}
	level, root := s.begin(c)
	if root != nil {
		return root.path(1), nil
	}

	for length := 2; length <= MaxPathLength && len(level) > 0; length++ {
		var next []*step
		for _, below := range level {
			by, err := s.issuerOf(below.certificate, c, b)
			if err != nil {
				return nil, fmt.Errorf("looking for a path: %w", err)
			}

			above, root := s.climb(below, by)
			if root != nil {
				return root.path(length), nil
			}

			next = append(next, above...)
		}

		level = next
	}

	return nil, fmt.Errorf("%w: %w", ErrNoPath, s.reason)
}

// issuerOf is Pool.issuerOf for a search that started at first.
func (s *search) issuerOf(c, first *Certificate, b *budget.Budget) (*issuer, error) {
	if ca := s.options.SignedBy; ca != nil && c == first {
		return s.pool.issuers[issuerID{c.issuer, ca.key.id}], nil
	}

	return s.pool.issuerOf(c, b)
}

// begin returns the starting steps, or a starting step that is already a root.
func (s *search) begin(c *Certificate) (first []*step, root *step) {
	if by := s.pool.issuers[issuerID{c.subject, c.key.id}]; s.options.Renewed && by != nil {
		return s.climb(&step{}, by)
	}

	if err := c.allows(s.options); err != nil {
		s.reason = err
		return nil, nil
	}

	own := &step{certificate: c}
	if s.options.FirstIsCertificateIssuer && c.CA && !c.selfIssued() {
		own.cas = 1
	}

	if s.pool.roots[c.digest] {
		return nil, own
	}

	return []*step{own}, nil
}

// A search is a breadth-first search from a certificate towards the roots.
type search struct {
	pool    *Pool
	options PathOptions
	// fewest records the lowest number of CAs below each visited issuer. A later visit has a longer
	// path, so it only helps if it has fewer CAs. This also prevents cycles.
	fewest map[*issuer]int
	reason error // why the most advanced attempt failed
}

// A step is a certificate in a partial path, linked to the step below it.
type step struct {
	certificate *Certificate
	below       *step
	cas         int // CAs at or below this step, excluding self-issued ones
}

// path returns the length certificates of the path, leaf first.
func (s *step) path(length int) []*Certificate {
	path := make([]*Certificate, length)
	for i := length - 1; i >= 0; i-- {
		path[i] = s.certificate
		s = s.below
	}

	return path
}

// climb extends a path by each usable certificate of an issuer. It stops at the first root.
func (s *search) climb(below *step, by *issuer) (above []*step, root *step) {
	if by == nil {
		if below.below == nil && len(s.pool.byName[below.certificate.issuer]) > 0 {
			s.reason = below.certificate.SignatureError()
		}

		return nil, nil
	}

	if before, reached := s.fewest[by]; reached && before <= below.cas {
		return nil, nil
	}

	s.fewest[by] = below.cas
	for _, ca := range by.certificates {
		if err := ca.mayIssue(below.cas, s.options); err != nil {
			s.reason = err
			continue
		}

		up := &step{certificate: ca, below: below, cas: below.cas}
		if !ca.selfIssued() {
			up.cas++
		}

		if s.pool.roots[ca.digest] {
			return nil, up
		}

		above = append(above, up)
	}

	if len(above) > 0 {
		s.reason = errNoRoot
	}

	return above, nil
}

var errNoRoot = errors.New("its chain of certificate issuers does not reach a root")

// CheckPath checks the constraints of a path that was assembled from verified segments. It does not
// verify signatures.
func CheckPath(path []*Certificate, a PathOptions) error {
	if len(path) > MaxPathLength {
		return fmt.Errorf("%w: %d certificates, at most %d", ErrNoPath, len(path), MaxPathLength)
	}

	cas := 0
	for i, c := range path {
		err := c.allows(a)
		if i > 0 {
			err = c.mayIssue(cas, a)
		}

		if err != nil {
			return fmt.Errorf("%w: certificate %d: %w", ErrNoPath, i+1, err)
		}

		if (i > 0 || (a.FirstIsCertificateIssuer && c.CA)) && !c.selfIssued() {
			cas++
		}
	}

	return nil
}

// AllInForce reports whether every certificate in path is in force at the given time. If not, it
// returns the first that fails.
func AllInForce(path []*Certificate, at trust.Time) (bad *Certificate, ok bool) {
	for _, c := range path {
		if !c.InForce(at) {
			return c, false
		}
	}

	return nil, true
}
