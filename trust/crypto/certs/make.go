package certs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"crypto/x509/pkix"
	stdasn1 "encoding/asn1"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// GmSSL 3.1 to 3.3 refuses a path if any of its certificates, the root included, exceeds one of
// these limits.
const (
	// MaxValidity is the longest time from NotBefore to NotAfter. Template does not enforce it,
	// because tests imitate other CAs.
	MaxValidity = 3653 * 24 * time.Hour
	// MaxNameLen is the maximum length of a common name or an organization in bytes. RFC 5280
	// counts characters.
	MaxNameLen = 64
)

// TruncateName returns a name as Template writes it. A name longer than MaxNameLen bytes is
// truncated, and ends in "…" and eight hexadecimal digits of its SM3, so that names with the same
// beginning stay distinct.
func TruncateName(name string) string {
	if len(name) <= MaxNameLen {
		return name
	}

	suffix := "…" + sm3.Sum([]byte(name)).String()[:8]
	return strings.ToValidUTF8(name[:MaxNameLen-len(suffix)], "") + suffix
}

// A Template describes a certificate to create.
type Template struct {
	CommonName   string // see TruncateName
	Organization string // see TruncateName

	// OrganizationCode is an optional 统一社会信用代码 for extension 1.2.156.10260.4.1.4.
	OrganizationCode string

	NotBefore, NotAfter trust.Time

	IsCA    bool
	PathLen int // maximum number of CAs between this CA and an end entity; negative for no limit

	ExtendedKeyUsage []string // dotted OIDs, such as Timestamping; nil omits the extension
	KeyUsage         KeyUsage // zero means signing or, for a CA, signing certificates and CRLs
	Hosts            []string // DNS names and IP addresses, as alternative names
	CRLAddresses     []string // URIs of the distribution point

	Serial []byte // big-endian, positive, at most 20 bytes; nil for 16 random bytes
}

// CreateSelfSigned creates a self-signed certificate: a root if t.IsCA is set, otherwise an
// end-entity certificate for pinning.
func CreateSelfSigned(rand io.Reader, t Template, key *sm2sig.PrivateKey) ([]byte, error) {
	template, err := t.toX509(rand, key.Public())
	if err != nil {
		return nil, fmt.Errorf("making a self-signed certificate: %w", err)
	}

	template.AuthorityKeyId = template.SubjectKeyId
	return createCertificate(rand, template, template, key.Public(), key)
}

// Issue creates a certificate for publicKey. It fails if issuer is not a CA, if issuerKey does not
// match issuer, or if the issuer's path length forbids the new certificate.
func Issue(
	rand io.Reader,
	t Template,
	publicKey *sm2sig.PublicKey,
	issuer *Certificate,
	issuerKey *sm2sig.PrivateKey,
) ([]byte, error) {
	template, err := t.toX509(rand, publicKey)
	switch {
	case err != nil:
	case !issuer.IsCA || (issuer.KeyUsagePresent && issuer.KeyUsage&KeyCertSign == 0):
		err = ErrNotCA
	case issuer.key.sm2 == nil || issuer.key.sm2.ID() != issuerKey.Public().ID():
		err = errors.New("the signing key does not match the CA's certificate")
	case t.IsCA && issuer.PathLen == 0:
		err = fmt.Errorf("%w for a CA: its path length is 0", ErrNotCA)
	}

	if err != nil {
		return nil, fmt.Errorf("issuing a certificate: %w", err)
	}

	parent := &smx509.Certificate{RawSubject: issuer.RawSubject, SubjectKeyId: issuer.SubjectKeyID}
	template.AuthorityKeyId = issuer.SubjectKeyID
	return createCertificate(rand, template, parent, publicKey, issuerKey)
}

func createCertificate(
	rand io.Reader,
	template, parent *smx509.Certificate,
	publicKey *sm2sig.PublicKey,
	signingKey *sm2sig.PrivateKey,
) ([]byte, error) {
	subjectPublicKey, err := smx509.ParsePKIXPublicKey(publicKey.Bytes())
	if err != nil {
		return nil, fmt.Errorf("making a certificate: %w", err)
	}

	der, err := smx509.CreateCertificate(rand, template, parent, subjectPublicKey, signingKey.CryptoSigner())
	if err != nil {
		return nil, fmt.Errorf("making a certificate: %w", err)
	}

	return der, nil
}

func (t Template) toX509(rand io.Reader, publicKey *sm2sig.PublicKey) (*smx509.Certificate, error) {
	if t.CommonName == "" {
		return nil, errors.New("the common name is empty")
	}

	if t.NotAfter <= t.NotBefore {
		return nil, fmt.Errorf("the expiry time %v must be after the start of validity %v", t.NotAfter, t.NotBefore)
	}

	serial, err := t.serialNumber(rand)
	if err != nil {
		return nil, err
	}

	name := pkix.Name{CommonName: TruncateName(t.CommonName), Country: []string{"CN"}}
	if t.Organization != "" {
		name.Organization = []string{TruncateName(t.Organization)}
	}

	keyID := publicKey.ID()
	cert := &smx509.Certificate{
		SerialNumber:          serial,
		Subject:               name,
		NotBefore:             t.NotBefore.Std(),
		NotAfter:              t.NotAfter.Std(),
		MaxPathLen:            -1,
		CRLDistributionPoints: t.CRLAddresses,
		SubjectKeyId:          keyID[:20],
		SignatureAlgorithm:    smx509.SM2WithSM3,
		KeyUsage:              smx509.KeyUsageDigitalSignature | smx509.KeyUsageContentCommitment,
	}

	// In an end entity, basicConstraints would be an empty sequence, which GmSSL refuses. RFC 5280
	// lets it be absent.
	if t.IsCA {
		cert.BasicConstraintsValid = true
		cert.IsCA = true
		cert.KeyUsage = smx509.KeyUsageCertSign | smx509.KeyUsageCRLSign
		if t.PathLen >= 0 {
			cert.MaxPathLen = t.PathLen
			cert.MaxPathLenZero = t.PathLen == 0
		}
	}

	if t.KeyUsage != 0 {
		cert.KeyUsage = smx509.KeyUsage(t.KeyUsage)
	}

	for _, host := range t.Hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			cert.IPAddresses = append(cert.IPAddresses, ip.AsSlice())
		} else {
			cert.DNSNames = append(cert.DNSNames, host)
		}
	}

	for _, purpose := range t.ExtendedKeyUsage {
		var oid stdasn1.ObjectIdentifier
		for arc := range strings.SplitSeq(purpose, ".") {
			n, err := strconv.Atoi(arc)
			if err != nil {
				return nil, fmt.Errorf("extended key usage %.60q is not an object identifier", purpose)
			}

			oid = append(oid, n)
		}

		cert.UnknownExtKeyUsage = append(cert.UnknownExtKeyUsage, oid)
	}

	if t.OrganizationCode != "" {
		if _, ok := parseOrganizationCode([]byte(t.OrganizationCode)); !ok {
			return nil, errors.New("the organization code must contain only letters, digits and hyphens")
		}

		value, err := stdasn1.MarshalWithParams(t.OrganizationCode, "printable")
		if err != nil {
			return nil, fmt.Errorf("encoding the organization code: %w", err)
		}

		cert.ExtraExtensions = []pkix.Extension{{Id: stdasn1.ObjectIdentifier{1, 2, 156, 10260, 4, 1, 4}, Value: value}}
	}

	return cert, nil
}

func (t Template) serialNumber(rand io.Reader) (*big.Int, error) {
	raw := bytes.Clone(t.Serial)
	if raw == nil {
		raw = make([]byte, 16)
		if _, err := io.ReadFull(rand, raw); err != nil {
			return nil, fmt.Errorf("generating a serial number: %w", err)
		}

		raw[0] &= 0x7f // no sign byte in DER
		raw[0] |= 0x40 // no leading zero
	}

	serial := new(big.Int).SetBytes(raw)
	if serial.Sign() == 0 || len(raw) > 20 {
		return nil, fmt.Errorf("invalid serial number of %d bytes: must be positive and at most 20 bytes long",
			len(raw))
	}

	return serial, nil
}
