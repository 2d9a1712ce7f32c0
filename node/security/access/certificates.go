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
	// ErrCertificateRequired is returned when Source.MachineTokensOnly forbids the use of a token.
	ErrCertificateRequired = errors.New("people must sign in with a certificate")
)

// Enrolled returns the principal's certificate, or nil if it has a token.
func (p Principal) Enrolled() *certs.Certificate { return p.enrolled }

// parseCertificate sets p.enrolled.
func (p *Principal) parseCertificate() error {
	if p.Certificate == "" {
		return nil
	}

	der, err := base64.StdEncoding.DecodeString(p.Certificate)
	if err != nil {
		return err
	}

	c, err := certs.Parse(der)
	switch {
	case err != nil:
		return err
	case c.Digest().String() != p.Digest:
		return errors.New("digest is not the SM3 of the certificate")
	case c.SM2Key() == nil || c.IsCA || (c.KeyUsagePresent && c.KeyUsage&certs.DigitalSignature == 0):
		return errors.New("want an SM2 certificate for signing that is not a CA's")
	}

	p.enrolled = c
	return nil
}

// ByCertificate returns the owner of the certificate with a digest, or ErrUnknownCertificate or
// ErrCertificateExpired. The caller must check that the client has the key.
func (t *Tokens) ByCertificate(digest trust.Digest) (Principal, error) {
	s := t.current.Load()
	p := s.principals[digest.String()]
	if p.enrolled == nil {
		return Principal{}, ErrUnknownCertificate
	}

	return t.usable(s, p)
}

func (t *Tokens) usable(s *snapshot, p Principal) (Principal, error) {
	switch {
	case p.enrolled != nil && !p.enrolled.InForce(trust.TimeOf(t.clock())):
		return Principal{}, ErrCertificateExpired
	case p.enrolled == nil && s.MachineTokensOnly && !p.Machine:
		return Principal{}, ErrCertificateRequired
	}

	return p, nil
}

// Enrol adds a certificate for who to the file at path. A person keeps one name across a token and
// several certificates, and a key has one name, so that nobody becomes their own second officer.
func Enrol(path string, who Principal, c *certs.Certificate) error {
	who.Digest = c.Digest().String()
	who.Certificate = base64.StdEncoding.EncodeToString(c.Raw)
	who.Enrolment = rand.Text()[:8]
	file, err := readTokens(path)
	if err != nil {
		return err
	}

	if err := who.parseCertificate(); err != nil {
		return err
	}

	for _, p := range file.Tokens {
		switch {
		case p.Digest == who.Digest,
			p.Name != who.Name && p.enrolled != nil && p.enrolled.CanonicalKeyID() == c.CanonicalKeyID():
			return fmt.Errorf("this certificate or its key is already enrolled as %q", p.Name)
		case p.Name == who.Name &&
			(cmp.Or(p.Role, RoleAuthority) != cmp.Or(who.Role, RoleAuthority) || p.Requester() != who.Requester()):
			return fmt.Errorf("%q has another role or authority; choose another name", p.Name)
		}
	}

	file.Tokens = append(file.Tokens, who)
	return writeTokens(path, file)
}

// List returns the entries of the file at path.
func List(path string) ([]Principal, error) {
	file, err := readTokens(path)
	if err != nil {
		return nil, err
	}

	return file.Tokens, nil
}

// Remove deletes the tokens and certificates with a name or a digest from the file at path, and
// returns their number. It fails if there are none.
func Remove(path, nameOrDigest string) (int, error) {
	all, err := List(path)
	if err != nil {
		return 0, err
	}

	kept := slices.DeleteFunc(all, func(p Principal) bool { return p.Name == nameOrDigest || p.Digest == nameOrDigest })
	if len(kept) == len(all) {
		return 0, fmt.Errorf("%s has no entry with this name or digest", path)
	}

	return len(all) - len(kept), writeTokens(path, &tokenFile{Tokens: kept})
}
