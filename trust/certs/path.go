package certs

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// MaxPathLength is the most certificates in a path, leaf and root included. Real chains have two to four.
const MaxPathLength = 6

// Errors of Path.
var (
	// ErrNoPath is returned when no path leads from the certificate to a root.
	ErrNoPath = errors.New("no path to a root")
	// ErrNotInForce is returned, wrapped in ErrNoPath, when a certificate was not in force at the moment asked about, and no other
	// one of that CA was.
	ErrNotInForce = errors.New("not in force")
)

// An Ask says what a path is to be good for.
type PathOptions struct {
	At     trust.Time // all certificates are in force then; zero: dates are not looked at
	Use    Use        // what the certificate and those above it must allow
	Issuer bool       // the certificate is to issue others: where it is a CA's, path lengths above count it
	// Renewed: the path may begin with any certificate that the CA has under the same name and key.
	Renewed bool
}

// Path returns a shortest path from c to a root, c first. The rules are those of docs/formats/certificates.md. A certificate that
// is a root is a path of one.
//
// An error is ErrNoPath with the reason, or one of b: whether there is a path is then not known. Each signature is verified
// once as long as the pool lives, and each issuer is passed at most MaxPathLength times, whatever certificates are thrown in. A
// nil b has no bound.
func (p *Pool) Path(c *Certificate, a PathOptions, b *budget.Budget) ([]*Certificate, error) {
	s := search{pool: p, options: a, fewest: make(map[*issuer]int), reason: ErrIssuerName}
	level, root := s.begin(c)
	if root != nil {
		return root.path(1), nil
	}
	for length := 2; length <= MaxPathLength && len(level) > 0; length++ {
		var next []*step
		for _, below := range level {
			by, err := p.issuerOf(below.certificate, b)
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

// begin returns the first steps, or the one that is a root already.
func (s *search) begin(c *Certificate) (first []*step, root *step) {
	if by := s.pool.issuers[issuerID{c.subject, c.key.id}]; s.options.Renewed && by != nil {
		return s.climb(&step{}, by)
	}
	if err := c.allows(s.options); err != nil {
		s.reason = err
		return nil, nil
	}
	own := &step{certificate: c}
	if s.options.Issuer && c.CA && !c.selfIssued() {
		own.cas = 1
	}
	if s.pool.roots[c.digest] {
		return nil, own
	}
	return []*step{own}, nil
}

// A search goes breadth first from a certificate upwards, from issuer to issuer.
type search struct {
	pool    *Pool
	options PathOptions
	// fewest is with how many CAs below it each issuer was reached. Only fewer lead further than before: path lengths limit
	// nothing else, and what is reached later has the longer path. So no path goes in circles.
	fewest map[*issuer]int
	reason error // the reason nearest to a path
}

// A step is one certificate of a path, with what stands below it.
type step struct {
	certificate *Certificate
	below       *step
	cas         int // how many CAs a path length of the next one counts: this one and those below it, without the self-issued
}

// path returns the certificates from the lowest step up; length is how many they are.
func (s *step) path(length int) []*Certificate {
	path := make([]*Certificate, length)
	for i := length - 1; i >= 0; i-- {
		path[i], s = s.certificate, s.below
	}
	return path
}

// climb returns the steps from one certificate to those of its issuer, or the one to a root.
func (s *search) climb(below *step, by *issuer) (above []*step, root *step) {
	if by == nil {
		if below.below == nil && len(s.pool.byName[below.certificate.issuer]) > 0 {
			s.reason = ErrSignature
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

var errNoRoot = errors.New("its issuer's own issuer is not among the roots")

// CheckPath returns nil if the certificates of a path, which was put together from parts, may stand in this order. That each
// is signed by the next, the parts have shown.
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
		if (i > 0 || a.Issuer && c.CA) && !c.selfIssued() {
			cas++
		}
	}
	return nil
}

// WindowsContain reports whether at lies in the validity of every certificate of path, and if not, which is the first
// that was not in force.
func AllInForce(path []*Certificate, at trust.Time) (bad *Certificate, ok bool) {
	for _, c := range path {
		if !c.InForce(at) {
			return c, false
		}
	}
	return nil, true
}
