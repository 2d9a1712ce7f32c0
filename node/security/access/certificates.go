package access

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

var (
	// ErrUnknownCertificate is returned for a certificate that is not in force.
	ErrUnknownCertificate = errors.New("the certificate is not enrolled")
	// ErrCertificateExpired is returned for a certificate outside its validity period.
	ErrCertificateExpired = errors.New("the certificate has expired or is not yet valid")
	// ErrCertificateRequired is returned when SettingsInfo.MachineTokensOnly forbids the use of a
	// token.
	ErrCertificateRequired = errors.New("people must sign in with a certificate")
)

// EnrolledCertificate returns the principal's certificate, or nil if the principal uses a token.
func (p Principal) EnrolledCertificate() *certs.Certificate { return p.enrolledCert }

// parseCertificate sets p.enrolledCert.
func (p *Principal) parseCertificate() error {
	if p.Certificate == "" {
		return nil
	}

	der, err := base64.StdEncoding.DecodeString(p.Certificate)
	if err != nil {
		return err
	}

	c, err := certs.Parse(der)
	forbidsSigning := err == nil && c.KeyUsagePresent && c.KeyUsage&certs.DigitalSignature == 0
	switch {
	case err != nil:
		return err
	case c.Digest().String() != p.Digest:
		return errors.New("digest does not match the SM3 hash of the certificate")
	case c.SM2Key() == nil || c.IsCA || forbidsSigning:
		return errors.New("the certificate must be an SM2 signing certificate and must not be a CA certificate")
	}

	p.enrolledCert = c
	return nil
}

// ByCertificate returns the owner of the certificate with the given digest, or
// ErrUnknownCertificate or ErrCertificateExpired. The caller must check that the client has the
// key.
func (t *Tokens) ByCertificate(digest trust.Digest) (Principal, error) {
	s := t.current.Load()
	p := s.principalsByDigest[digest.String()]
	if p.enrolledCert == nil {
		return Principal{}, ErrUnknownCertificate
	}

	return t.checkUsable(s, p)
}

func (t *Tokens) checkUsable(s *snapshot, p Principal) (Principal, error) {
	switch {
	case p.enrolledCert != nil && !p.enrolledCert.InForce(trust.TimeOf(t.clock())):
		return Principal{}, ErrCertificateExpired
	case p.enrolledCert == nil && s.MachineTokensOnly && !p.Machine:
		return Principal{}, ErrCertificateRequired
	}

	return p, nil
}

// EnrolCertificate adds a certificate for principal to the file at path. A person keeps one name
// across a token and several certificates, and a key has one name, so that nobody becomes their own
// second officer.
func EnrolCertificate(path string, principal Principal, cert *certs.Certificate) error {
	principal.Digest = cert.Digest().String()
	principal.Certificate = base64.StdEncoding.EncodeToString(cert.Raw)
	principal.Enrolment = rand.Text()[:8]
	entries, err := ListPrincipals(path)
	if err != nil {
		return err
	}

	if err := principal.parseCertificate(); err != nil {
		return err
	}

	for _, p := range entries {
		switch {
		case p.Digest == principal.Digest,
			p.Name != principal.Name &&
				p.enrolledCert != nil &&
				p.enrolledCert.CanonicalKeyID() == cert.CanonicalKeyID():
			return fmt.Errorf("this certificate or its key is already enrolled as %q", p.Name)
		case p.Name == principal.Name &&
			(cmp.Or(p.Role, RoleAuthority) != cmp.Or(principal.Role, RoleAuthority) ||
				p.RequesterCode() != principal.RequesterCode()):
			return fmt.Errorf("%q already exists with a different role or authority; choose another name", p.Name)
		}
	}

	return WriteTokenFile(path, append(entries, principal))
}

// ListPrincipals returns the entries of the file at path.
func ListPrincipals(path string) ([]Principal, error) { return NewTokenFile(path).Principals() }

// A Selection is a set of names and digests, which selects access entries.
type Selection map[string]bool

// Select returns the Selection of the entries that have one of the given names or digests.
func Select(namesOrDigests ...string) Selection {
	selection := make(Selection, len(namesOrDigests))
	for _, text := range namesOrDigests {
		selection[text] = true
	}

	return selection
}

// Contains reports whether s has the name or the digest of p.
func (s Selection) Contains(p Principal) bool { return s[p.Name] || s[p.Digest] }

// RemovePrincipals deletes the tokens and certificates with the given names or digests from the file
// at path, and returns how many it deleted. It fails if there are none.
func RemovePrincipals(path string, namesOrDigests ...string) (int, error) {
	principals, err := ListPrincipals(path)
	if err != nil {
		return 0, err
	}

	remaining := slices.DeleteFunc(principals, Select(namesOrDigests...).Contains)
	if len(remaining) == len(principals) {
		return 0, fmt.Errorf("%s has no entry with this name or digest", path)
	}

	return len(principals) - len(remaining), WriteTokenFile(path, remaining)
}
