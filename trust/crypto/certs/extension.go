package certs

import (
	"errors"
	"fmt"
	"slices"

	stdasn1 "encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// Recognized extensions.
const (
	oidSubjectKeyID          = "2.5.29.14"
	oidKeyUsage              = "2.5.29.15"
	oidSubjectAltName        = "2.5.29.17"
	oidNameConstraints       = "2.5.29.30" // always treated as critical
	oidBasicConstraints      = "2.5.29.19"
	oidCRLDistributionPoints = "2.5.29.31"
	oidCertPolicies          = "2.5.29.32"
	oidAuthorityKeyID        = "2.5.29.35"
	oidExtendedKeyUsage      = "2.5.29.37"
	oidOrganizationCode      = "1.2.156.10260.4.1.4"
	maxOrganizationCodeLen   = 64
	maxExtensions            = 64
	maxExtendedKeyUsages     = 32
)

// harmlessCriticalOIDs lists extensions that need no extra handling when critical. This package
// never matches alternative names, requires no policies, and always checks extended key usage.
var harmlessCriticalOIDs = map[string]bool{
	oidSubjectAltName:   true,
	oidCertPolicies:     true,
	oidExtendedKeyUsage: true,
	oidSubjectKeyID:     true,
	oidAuthorityKeyID:   true,
	oidOrganizationCode: true,
}

func (c *Certificate) readExtensions(raw cryptobyte.String) error {
	var list cryptobyte.String
	if !raw.ReadASN1(&list, asn1.SEQUENCE) || !raw.Empty() {
		return errors.New("malformed extensions")
	}

	return forEachExtension(list, maxExtensions, c.readExtension)
}

// forEachExtension calls read for each of at most limit extensions. It rejects duplicates.
func forEachExtension(
	list cryptobyte.String,
	limit int,
	read func(id string, critical bool, value cryptobyte.String) error,
) error {
	var buf [8]string // avoids an allocation for typical input
	seenOIDs := buf[:0]
	for !list.Empty() {
		var extension, value cryptobyte.String
		var oid stdasn1.ObjectIdentifier
		critical := false
		if !list.ReadASN1(&extension, asn1.SEQUENCE) || !extension.ReadASN1ObjectIdentifier(&oid) {
			return errors.New("malformed extension")
		}

		if extension.PeekASN1Tag(asn1.BOOLEAN) && !extension.ReadASN1Boolean(&critical) {
			return fmt.Errorf("malformed criticality of extension %v", oid)
		}

		if !extension.ReadASN1(&value, asn1.OCTET_STRING) || !extension.Empty() {
			return fmt.Errorf("malformed extension %v", oid)
		}

		dottedOID := oid.String()
		if slices.Contains(seenOIDs, dottedOID) {
			return fmt.Errorf("extension %s appears twice", dottedOID)
		}

		if seenOIDs = append(seenOIDs, dottedOID); len(seenOIDs) > limit {
			return fmt.Errorf("too many extensions: the limit is %d", limit)
		}

		if err := read(dottedOID, critical, value); err != nil {
			return fmt.Errorf("reading extension %s: %w", dottedOID, err)
		}
	}

	return nil
}

func (c *Certificate) readExtension(oid string, critical bool, value cryptobyte.String) error {
	switch oid {
	case oidBasicConstraints:
		return c.readBasicConstraints(value)
	case oidKeyUsage:
		return c.readKeyUsage(value)
	case oidSubjectKeyID:
		var keyID cryptobyte.String
		if !value.ReadASN1(&keyID, asn1.OCTET_STRING) || !value.Empty() {
			c.Defects = append(c.Defects, "malformed subject key identifier")
		}

		c.SubjectKeyID = keyID
	case oidAuthorityKeyID:
		var sequence, keyID cryptobyte.String
		var present bool
		if !value.ReadASN1(&sequence, asn1.SEQUENCE) ||
			!sequence.ReadOptionalASN1(&keyID, &present, asn1.Tag(0).ContextSpecific()) {
			c.Defects = append(c.Defects, "malformed authority key identifier")
		}

		c.AuthorityKeyID = keyID
	case oidCRLDistributionPoints:
		c.rawCRLDistributionPoints = value
	case oidFreshestCRL:
		c.rawFreshestCRL = value
	case oidExtendedKeyUsage:
		c.readExtendedKeyUsage(value)
	case oidOrganizationCode:
		var ok bool
		if c.orgCode, ok = parseOrganizationCode(value); !ok {
			c.Defects = append(c.Defects, "malformed organization code extension")
		}
	}

	c.readAdditionalOrgCode(oid, value)
	if (critical && !harmlessCriticalOIDs[oid]) || oid == oidNameConstraints {
		c.unhandledCriticalOIDs = append(c.unhandledCriticalOIDs, oid)
	}

	return nil
}

func (c *Certificate) readBasicConstraints(value cryptobyte.String) error {
	var sequence cryptobyte.String
	if !value.ReadASN1(&sequence, asn1.SEQUENCE) || !value.Empty() {
		return errors.New("expected a single SEQUENCE")
	}

	if sequence.PeekASN1Tag(asn1.BOOLEAN) && !sequence.ReadASN1Boolean(&c.IsCA) {
		return errors.New("malformed cA")
	}

	if sequence.PeekASN1Tag(asn1.INTEGER) {
		// A limit above MaxPathLength is harmless. A negative one is invalid.
		if !sequence.ReadASN1Integer(&c.PathLen) || c.PathLen < 0 {
			return errors.New("malformed pathLenConstraint")
		}
	}

	if !sequence.Empty() {
		return errors.New("unexpected bytes after pathLenConstraint")
	}

	return nil
}

func (c *Certificate) readKeyUsage(value cryptobyte.String) error {
	var bits stdasn1.BitString
	if !value.ReadASN1BitString(&bits) || !value.Empty() {
		return errors.New("expected a single BIT STRING")
	}

	for i := range 9 {
		c.KeyUsage |= KeyUsage(bits.At(i)) << i
	}

	c.KeyUsagePresent = true
	return nil
}

// readExtendedKeyUsage records no purposes for a malformed extension, so the key may not be used
// for anything.
func (c *Certificate) readExtendedKeyUsage(value cryptobyte.String) {
	var list cryptobyte.String
	c.ExtendedKeyUsagePresent = true
	ok := value.ReadASN1(&list, asn1.SEQUENCE) && value.Empty() && !list.Empty()
	for ok && !list.Empty() {
		var oid stdasn1.ObjectIdentifier
		if ok = list.ReadASN1ObjectIdentifier(&oid) && len(c.ExtendedKeyUsage) < maxExtendedKeyUsages; ok {
			c.ExtendedKeyUsage = append(c.ExtendedKeyUsage, oid.String())
		}
	}

	if !ok {
		c.Defects = append(c.Defects, "malformed extended key usage")
		c.ExtendedKeyUsage = nil
	}
}

// parseOrganizationCode parses the extension value. The standard specifies a PrintableString. Some
// CAs write a UTF8String, an IA5String, or bare characters without a tag.
func parseOrganizationCode(value cryptobyte.String) (string, bool) {
	text := []byte(value)
	for _, tag := range []asn1.Tag{asn1.PrintableString, asn1.UTF8String, asn1.IA5String} {
		if value.PeekASN1Tag(tag) {
			var inner cryptobyte.String
			if !value.ReadASN1(&inner, tag) || !value.Empty() {
				return "", false
			}

			text = inner
			break
		}
	}

	if len(text) == 0 || len(text) > maxOrganizationCodeLen {
		return "", false
	}

	for _, c := range text {
		if (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') && c != '-' {
			return "", false
		}
	}

	return string(text), true
}
