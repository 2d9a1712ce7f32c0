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

// Errors of FindPath.
var (
	// ErrNoPath is returned when no path leads from the certificate to a root.
	ErrNoPath = errors.New("no path to a root")
	// ErrNotInForce is returned together with ErrNoPath when neither a certificate nor any renewal
	// of it is in force at the given time.
	ErrNotInForce = errors.New("not in force")
)

// PathOptions are the requirements on a path.
type PathOptions struct {
	// InForceAt is the time at which all certificates must be in force. Zero skips the check.
	InForceAt trust.Time
	// Use is the use that all certificates must allow.
	Use Use
	// FirstIsCertificateIssuer treats the first certificate as an issuer: if it is a CA, it counts
	// against path lengths.
	FirstIsCertificateIssuer bool
	// AllowRenewed allows the path to start at any certificate with the same name and key.
	AllowRenewed bool
	Exclude      func(*Certificate) bool // if not nil, the path has no certificate for which it returns true
	// SignedBy, if not nil, is a CA whose key is known to have signed the certificate. The
	// signature is not verified again.
	SignedBy *Certificate
	// KnownSigner, if not zero, is the CanonicalKeyID of a key that is known to have signed the
	// certificate. It only saves time: the search, its result and its charges are the same without.
	KnownSigner trust.KeyID
}

// FindPath returns a shortest path from c to a root, starting with c, by the rules of docs/spec.md.
// If c is a root, the path contains only c.
//
// The error wraps ErrNoPath and the reason, or an error from b. After a budget error, a path may
// still exist. A nil b is unlimited. For any input, the pool verifies each signature at most once,
// and a search visits each issuer at most MaxPathLength times.
func (p *Pool) FindPath(c *Certificate, opts PathOptions, b *budget.Budget) ([]*Certificate, error) {
	s := pathSearch{pool: p, options: opts, minCAsBelow: make(map[*issuerGroup]int), lastErr: ErrIssuerName}
	frontier, root := s.initialSteps(c)
	if root != nil {
		return root.path(1), nil
	}

	for length := 2; length <= MaxPathLength && len(frontier) > 0; length++ {
		var nextFrontier []*pathStep
		for _, child := range frontier {
			issuer, err := s.issuerOf(child.certificate, c, b)
			if err != nil {
				return nil, fmt.Errorf("looking for a path: %w", err)
			}

			parents, root := s.extendPath(child, issuer)
			if root != nil {
				return root.path(length), nil
			}

			nextFrontier = append(nextFrontier, parents...)
		}

		frontier = nextFrontier
	}

	return nil, fmt.Errorf("%w: %w", ErrNoPath, s.lastErr)
}

// issuerOf is Pool.issuerOf for a search that started at leaf.
func (s *pathSearch) issuerOf(c, leaf *Certificate, b *budget.Budget) (*issuerGroup, error) {
	if c != leaf {
		return s.pool.issuerOf(c, trust.KeyID{}, b)
	}

	if ca := s.options.SignedBy; ca != nil {
		return s.pool.issuers[issuerID{c.issuer, ca.key.id}], nil
	}

	return s.pool.issuerOf(c, s.options.KnownSigner, b)
}

// initialSteps returns the starting steps, or a starting step that is already a root.
func (s *pathSearch) initialSteps(c *Certificate) (steps []*pathStep, root *pathStep) {
	if issuer := s.pool.issuers[issuerID{c.subject, c.key.id}]; s.options.AllowRenewed && issuer != nil {
		return s.extendPath(&pathStep{}, issuer)
	}

	if err := c.checkPathRules(s.options); err != nil {
		s.lastErr = err
		return nil, nil
	}

	leafStep := &pathStep{certificate: c}
	if s.options.FirstIsCertificateIssuer && c.IsCA && !c.isSelfIssued() {
		leafStep.caCount = 1
	}

	if s.pool.roots[c.digest] {
		return nil, leafStep
	}

	return []*pathStep{leafStep}, nil
}

// A pathSearch is a breadth-first search from a certificate towards the roots.
type pathSearch struct {
	pool    *Pool
	options PathOptions
	// minCAsBelow records the lowest number of CAs below each visited issuer. A later visit has a
	// longer path, so it only helps if it has fewer CAs. This also prevents cycles.
	minCAsBelow map[*issuerGroup]int
	lastErr     error // why the most advanced attempt failed
}

// A pathStep is a certificate in a partial path, linked to the step below it.
type pathStep struct {
	certificate *Certificate
	child       *pathStep
	caCount     int // CAs at or below this step, excluding self-issued ones
}

// path returns the path that ends at s, leaf first. length is the number of certificates in it.
func (s *pathStep) path(length int) []*Certificate {
	path := make([]*Certificate, length)
	for i := length - 1; i >= 0; i-- {
		path[i] = s.certificate
		s = s.child
	}

	return path
}

// extendPath extends a path by each usable certificate of an issuer. It stops at the first root.
func (s *pathSearch) extendPath(child *pathStep, issuer *issuerGroup) (parents []*pathStep, root *pathStep) {
	if issuer == nil {
		if child.child == nil && len(s.pool.issuersByName[child.certificate.issuer]) > 0 {
			s.lastErr = child.certificate.SignatureError()
		}

		return nil, nil
	}

	if prevCount, visited := s.minCAsBelow[issuer]; visited && prevCount <= child.caCount {
		return nil, nil
	}

	s.minCAsBelow[issuer] = child.caCount
	for _, ca := range issuer.certificates {
		if err := ca.checkCanIssue(child.caCount, s.options); err != nil {
			s.lastErr = err
			continue
		}

		parent := &pathStep{certificate: ca, child: child, caCount: child.caCount}
		if !ca.isSelfIssued() {
			parent.caCount++
		}

		if s.pool.roots[ca.digest] {
			return nil, parent
		}

		parents = append(parents, parent)
	}

	if len(parents) > 0 {
		s.lastErr = errNoRoot
	}

	return parents, nil
}

var errNoRoot = errors.New("the chain of certificate issuers does not reach a root")

// CheckPath checks the constraints of a path that was assembled from verified segments. It does not
// verify signatures.
func CheckPath(path []*Certificate, opts PathOptions) error {
	if len(path) > MaxPathLength {
		return fmt.Errorf("%w: the path has %d certificates, must have at most %d", ErrNoPath, len(path), MaxPathLength)
	}

	caCount := 0
	for i, c := range path {
		err := c.checkPathRules(opts)
		if i > 0 {
			err = c.checkCanIssue(caCount, opts)
		}

		if err != nil {
			return fmt.Errorf("%w: certificate %d: %w", ErrNoPath, i+1, err)
		}

		if (i > 0 || (opts.FirstIsCertificateIssuer && c.IsCA)) && !c.isSelfIssued() {
			caCount++
		}
	}

	return nil
}

// AllInForce reports whether every certificate in path is in force at the given time. If not, it
// returns the first that fails.
func AllInForce(path []*Certificate, t trust.Time) (failedCert *Certificate, ok bool) {
	for _, c := range path {
		if !c.InForce(t) {
			return c, false
		}
	}

	return nil, true
}
