package national

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Limits of revokedCertificates. With serial numbers of 20 bytes they take about a third of
// MaxBytes. The state's three SM2 roots revoked 20 certificates in their first ten years.
const (
	MaxRevocations = 4096 // entries of all CRLs
	MaxRootCRLs    = 128
	maxIssuerBytes = 1024
	maxSerialBytes = 64
)

// A RootCRL is what the coordinator has imported from one series of CRLs of a root. It stays when
// the root is removed.
type RootCRL struct {
	Issuer     []byte       `json:"issuer"`     // DER of the root's name
	Series     trust.Digest `json:"series"`     // of the root's key and the partition, as statuslog.CRLSubject
	ThisUpdate trust.Time   `json:"thisUpdate"` // of the newest imported CRL
	Entries    []Revocation `json:"entries"`    // in ascending order of Serial, as text
}

// A Revocation revokes a certificate that a root has issued, or puts it on hold.
type Revocation struct {
	Serial string       `json:"serial"` // see SerialOf
	Since  trust.Time   `json:"since"`
	Reason certs.Reason `json:"reason"`
}

// SerialOf returns the content octets of a serialDER of package certs, in lower-case hexadecimal.
func SerialOf(serialDER []byte) string { return hex.EncodeToString(serialDER[2:]) }

// Merge combines two revocations of the same certificate. A final revocation replaces a hold.
// Otherwise the earlier time and the more severe reason apply.
func (r Revocation) Merge(other Revocation) Revocation {
	if other.Reason.Severity() > r.Reason.Severity() {
		r, other = other, r
	}

	if other.Reason != certs.CertificateHold || r.Reason == certs.CertificateHold {
		r.Since = min(r.Since, other.Since)
	}

	return r
}

// revocationIndex indexes entries by the canonical name of the issuer, then by serial.
type revocationIndex map[certs.Name]map[string]Revocation

func indexRevocations(crls []RootCRL) revocationIndex {
	index := revocationIndex{}
	for _, crl := range crls {
		name := certs.CanonicalName(crl.Issuer)
		if index[name] == nil {
			index[name] = make(map[string]Revocation, len(crl.Entries))
		}

		for _, r := range crl.Entries {
			if prev, exists := index[name][r.Serial]; exists {
				r = r.Merge(prev)
			}

			index[name][r.Serial] = r
		}
	}

	return index
}

// Revocation returns what the list says about c. Like a CRL, it finds c by the name of its issuer
// and its serial number.
func (d *Document) Revocation(c *certs.Certificate) (r Revocation, isRevoked bool) {
	if bySerial := d.revocations[c.Issuer()]; len(bySerial) > 0 {
		r, isRevoked = bySerial[SerialOf(c.SerialDER)]
	}

	return r, isRevoked
}

// HasCRLOf reports whether the coordinator has imported a CRL of this issuer, even an empty one.
func (d *Document) HasCRLOf(issuer certs.Name) bool {
	return slices.ContainsFunc(d.RevokedCertificates, func(crl RootCRL) bool {
		return certs.CanonicalName(crl.Issuer) == issuer
	})
}

// MayBeReplacement reports whether the reason is one that a root gives when it certifies a CA's key
// again: superseded, or no reason at all.
func (r Revocation) MayBeReplacement() bool {
	return r.Reason == certs.Superseded || r.Reason == certs.Unspecified
}

// ReportsCompromise reports whether the reason says that the certificate's key is compromised.
func (r Revocation) ReportsCompromise() bool {
	return r.Reason.MayBeCompromise() && !r.MayBeReplacement()
}

// CheckNotRevoked returns a NotChained refusal if a certificate in path was revoked or on hold at
// signedAt, a time stated by the key's holder. An attacker can state any time, so a revocation that
// may indicate a stolen key applies to all times.
func (d *Document) CheckNotRevoked(path []*certs.Certificate, signedAt trust.Time) error {
	for _, c := range path {
		if r, isRevoked := d.Revocation(c); isRevoked && (r.Since <= signedAt || r.Reason.MayBeCompromise()) {
			return trust.Refuse(trust.NotChained, "the national list marks %q as revoked since %s: %s",
				c.SubjectText, r.Since, r.Reason)
		}
	}

	return nil
}

func (l *List) checkRootCRLs() error {
	if len(l.RevokedCertificates) > MaxRootCRLs {
		return trust.BadField("revokedCertificates", "has %d entries, must have at most %d",
			len(l.RevokedCertificates), MaxRootCRLs)
	}

	entryCount := 0
	seenSeries := map[trust.Digest]bool{}
	for i, crl := range l.RevokedCertificates {
		path := fmt.Sprintf("revokedCertificates[%d]", i)
		entryCount += len(crl.Entries)
		switch {
		case entryCount > MaxRevocations:
			return trust.BadField("revokedCertificates", "must not list more than %d certificates", MaxRevocations)
		case len(crl.Issuer) == 0 || len(crl.Issuer) > maxIssuerBytes:
			return trust.BadField(path+".issuer", "size is %d bytes, must be 1 to %d", len(crl.Issuer), maxIssuerBytes)
		case seenSeries[crl.Series]:
			return trust.BadField(path+".series", "%q appears twice", crl.Series)
		}

		seenSeries[crl.Series] = true
		if err := crl.checkEntries(path + ".entries"); err != nil {
			return err
		}
	}

	return nil
}

func (crl *RootCRL) checkEntries(path string) error {
	for i, r := range crl.Entries {
		switch {
		case !isValidSerial(r.Serial):
			return trust.BadField(path,
				"invalid serial %.70q: must be the shortest form of an INTEGER of at most %d bytes, in lower-case hexadecimal",
				r.Serial, maxSerialBytes)
		case i > 0 && crl.Entries[i-1].Serial >= r.Serial:
			return trust.BadField(path, "serial %s follows %s, but serials must be unique and in ascending order",
				r.Serial, crl.Entries[i-1].Serial)
		case r.Since > crl.ThisUpdate:
			return trust.InconsistentField(path, "serial %s is revoked since %s, which must not be after thisUpdate",
				r.Serial, r.Since)
		case r.Reason == certs.RemoveFromCRL:
			return trust.BadField(path, "%.70q is not allowed", r.Reason)
		}
	}

	return nil
}

// isValidSerial accepts only what SerialOf returns. Any other spelling would match no certificate.
func isValidSerial(text string) bool {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) == 0 || len(b) > maxSerialBytes || hex.EncodeToString(b) != text {
		return false
	}

	return len(b) == 1 || ((b[0] != 0 || b[1] >= 0x80) && (b[0] != 0xff || b[1] < 0x80))
}
