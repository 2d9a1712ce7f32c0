package certs

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
)

// MaxCRLSize is the largest CRL that is read, in bytes of DER: about 900,000 entries with a reason each.
const MaxCRLSize = 32 << 20

// A CRL is one certificate revocation list of one CA (RFC 5280, section 5). Its fields are for reading only. It does not change after ParseCRL and may be used by many goroutines at once.
type CRL struct {
	Raw       []byte // the whole DER
	RawIssuer []byte // DER of the issuer's name

	// IssuerText is for people: RFC 4514 order, nothing unprintable.
	IssuerText string

	// Part says of which part of the CA's certificates the list is: its issuingDistributionPoint, as carried. Nil: of all.
	Part []byte

	// Number is the CRL number in decimal digits without leading zeros, "" where there is none.
	Number string

	ThisUpdate     trust.Time // when the CA made it
	NextUpdate     trust.Time // until when the CA makes the next one; always there, and later than ThisUpdate
	AuthorityKeyID []byte     // nil where absent
	Len            int        // how many certificates are in it

	// Defects are departures from the standard that change nothing of what is said, in words for an operator.
	Defects []string

	envelope
	entries  cryptobyte.String        // content of revokedCertificates
	repeated map[string]*RevokedEntry // what the entries say together that are for one serial number, by its DER
	content  trust.Digest
	issuer   Name
}

// Issuer returns what the issuer's name says.
func (c *CRL) Issuer() Name { return c.issuer }

// Content returns the SM3 of what the CA signed. Signed anew, which gives other bytes with SM2, a list stays the same.
func (c *CRL) Content() trust.Digest { return c.content }

// ParseCRL reads one CRL in DER. What it refuses is a *trust.Refusal: TooLarge before anything is read, Malformed for all
// else, the detail naming the member.
//
// A list of one CA's own certificates is taken, of all or of a part of them: a delta CRL and an indirect one are refused by
// name, as is every other critical extension. A next update is required; a number is not, as some CAs write none. Of several
// entries for one serial number the worst is made.
//
// The CRL keeps der, which must not change any more. What is needed beside it is eight bytes an entry, while it is read.
func ParseCRL(der []byte) (*CRL, error) {
	if len(der) > MaxCRLSize {
		return nil, trust.Refuse(trust.TooLarge, "CRL of %d bytes, want at most %d", len(der), MaxCRLSize)
	}
	c, err := parseCRL(der)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "CRL: %v", err)
	}
	return c, nil
}

func parseCRL(der []byte) (*CRL, error) {
	if err := checkLength(der); err != nil {
		return nil, err
	}
	c := &CRL{Raw: der}
	if err := c.envelope.parse(der, "tbsCertList", c.parseTBS); err != nil {
		return nil, err
	}
	c.content = sm3.Sum(c.rawTBS)
	return c, nil
}

// checkWhole tells a list that broke off, and one with something behind it, from one that is malformed.
func checkLength(der []byte) error {
	if len(der) < 2 || der[0] != 0x30 {
		return errors.New("no SEQUENCE at the start")
	}
	header, length := 2, int(der[1])
	if length >= 0x80 {
		octets := length - 0x80
		if octets == 0 || octets > 4 || len(der) < 2+octets {
			return errors.New("no SEQUENCE of known length at the start")
		}
		header, length = 2+octets, 0
		for _, b := range der[2:header] {
			length = length<<8 | int(b)
		}
	}
	switch have := len(der) - header; {
	case have < length:
		return fmt.Errorf("it is cut off: %d bytes are announced, %d are there", length, have)
	case have > length:
		return fmt.Errorf("%d bytes after its end", have-length)
	}
	return nil
}

func (c *CRL) parseTBS(tbs cryptobyte.String) (alg cryptobyte.String, err error) {
	version := 1 // that of version 2
	if !tbs.ReadASN1(&tbs, asn1.SEQUENCE) {
		return nil, errors.New("malformed tbsCertList")
	}
	first := !tbs.PeekASN1Tag(asn1.INTEGER)
	if first {
		c.Defects = append(c.Defects, "version 1, which has no extensions")
	}
	switch {
	case !first && (!tbs.ReadASN1Integer(&version) || version != 1):
		return nil, errors.New("malformed version, want 1 or 2")
	case !tbs.ReadASN1(&alg, asn1.SEQUENCE):
		return nil, errors.New("malformed signature algorithm")
	case !tbs.ReadASN1Element((*cryptobyte.String)(&c.RawIssuer), asn1.SEQUENCE):
		return nil, errors.New("malformed issuer")
	}
	if c.issuer = NameOf(c.RawIssuer); c.issuer == emptyName {
		return nil, errors.New("the issuer's name is empty")
	}
	if err := c.readTimes(&tbs); err != nil {
		return nil, err
	}
	if tbs.PeekASN1Tag(asn1.SEQUENCE) {
		if !tbs.ReadASN1(&c.entries, asn1.SEQUENCE) {
			return nil, errors.New("malformed revokedCertificates")
		}
		if c.entries.Empty() {
			c.Defects = append(c.Defects, "revokedCertificates is there and empty")
		}
	}
	// Extensions come before the entries are looked at: what the list is not complete by is said first.
	if first && !tbs.Empty() {
		return nil, errors.New("extensions in a list of version 1")
	}
	if err := c.readExtensions(tbs); err != nil {
		return nil, err
	}
	if c.IssuerText, err = nameText(c.RawIssuer); err != nil {
		c.Defects = append(c.Defects, fmt.Sprintf("unreadable issuer name: %v", err))
	}
	return alg, c.checkEntries()
}

func (c *CRL) readTimes(tbs *cryptobyte.String) (err error) {
	if c.ThisUpdate, err = readTime(tbs); err != nil {
		return fmt.Errorf("reading thisUpdate: %w", err)
	}
	if !tbs.PeekASN1Tag(asn1.UTCTime) && !tbs.PeekASN1Tag(asn1.GeneralizedTime) {
		return errors.New("no nextUpdate")
	}
	if c.NextUpdate, err = readTime(tbs); err != nil {
		return fmt.Errorf("reading nextUpdate: %w", err)
	}
	if c.ThisUpdate <= 0 || c.NextUpdate <= c.ThisUpdate {
		return fmt.Errorf("nextUpdate %s is not after thisUpdate %s, or that is not after 1970", c.NextUpdate, c.ThisUpdate)
	}
	return nil
}

// ErrNotCRLSigner is returned when the supposed issuer may not sign CRLs: its keyUsage extension lacks cRLSign, or it has none
// and is no CA. Some CAs have a certificate under their name for the key of their lists alone.
var ErrNotCRLSigner = errors.New("issuer may not sign CRLs")

// CheckSignatureFrom returns nil if ca made c: its subject is the issuer that c names, it may
// sign CRLs, and c's signature verifies under its key. The errors are ErrIssuerName, ErrNotCRLSigner,
// ErrCriticalExtension and ErrSignature. Time and revocation are not looked at.
func (c *CRL) CheckSignatureFrom(ca *Certificate) error {
	if c.Issuer() != ca.subject {
		return ErrIssuerName
	}
	if !ca.CA && !ca.KeyUsagePresent {
		return fmt.Errorf("%w: it is not marked as a CA", ErrNotCRLSigner)
	}
	if ca.KeyUsagePresent && ca.KeyUsage&CRLSign == 0 {
		return fmt.Errorf("%w: its key usage lacks cRLSign", ErrNotCRLSigner)
	}
	if err := ca.checkCritical(); err != nil {
		return err
	}
	if c.signatureAlg.verify(ca.key, c.rawTBS, c.signature) {
		return nil
	}
	if rs, _ := sm2sig.Normalize(c.signature); ca.key.sm2.SignedWithoutID(c.rawTBS, rs) {
		return fmt.Errorf("%w under the user id 1234567812345678, but under an empty one: the CA has to name that id when it signs (OpenSSL: -sigopt distid:1234567812345678)", ErrSignature)
	}
	return ErrSignature
}
