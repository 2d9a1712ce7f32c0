package certs

import (
	"bytes"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// Recognized CRL and entry extensions (RFC 5280, sections 5.2 and 5.3).
const (
	oidIssuerAltName            = "2.5.29.18"
	oidCRLNumber                = "2.5.29.20"
	oidReasonCode               = "2.5.29.21"
	oidInvalidityDate           = "2.5.29.24"
	oidDeltaCRL                 = "2.5.29.27"
	oidIssuingDistributionPoint = "2.5.29.28"
	oidCertificateIssuer        = "2.5.29.29"
	oidFreshestCRL              = "2.5.29.46"
	maxCRLNumberSize            = 20 // bytes, RFC 5280, 5.2.3
	maxEntryExtensions          = 16
)

// readExtensions reads crlExtensions from the part of tbs after the entries.
func (c *CRL) readExtensions(tbs cryptobyte.String) error {
	var raw, list cryptobyte.String
	var present bool
	if !tbs.ReadOptionalASN1(&raw, &present, asn1.Tag(0).Constructed().ContextSpecific()) || !tbs.Empty() {
		return errors.New("malformed extensions, or bytes after them")
	}

	if present {
		if !raw.ReadASN1(&list, asn1.SEQUENCE) || !raw.Empty() {
			return errors.New("malformed extensions")
		}

		if err := forEachExtension(list, maxExtensions, c.readExtension); err != nil {
			return err
		}
	}

	if c.Number == "" {
		c.Defects = append(c.Defects, "no CRL number: CRLs are ordered by thisUpdate only")
	}

	if c.AuthorityKeyID == nil {
		c.Defects = append(c.Defects, "no authority key identifier")
	}

	return nil
}

// readCRLNumber reads a CRLNumber (RFC 5280, 5.2.3) as decimal digits.
func readCRLNumber(value cryptobyte.String, digits *string) error {
	number := new(big.Int)
	if !value.ReadASN1Integer(number) || !value.Empty() || number.Sign() < 0 || len(number.Bytes()) > maxCRLNumberSize {
		return fmt.Errorf("malformed CRL number: must be non-negative and at most %d bytes long", maxCRLNumberSize)
	}

	*digits = number.String()
	return nil
}

func (c *CRL) readExtension(oid string, critical bool, value cryptobyte.String) error {
	switch oid {
	case oidDeltaCRL:
		c.IsDelta = true
		return readCRLNumber(value, &c.BaseNumber)
	case oidIssuingDistributionPoint:
		return c.readIssuingDistributionPoint(value)
	case oidCRLNumber:
		return readCRLNumber(value, &c.Number)
	case oidAuthorityKeyID:
		var sequence, keyID cryptobyte.String
		var present bool
		if !value.ReadASN1(&sequence, asn1.SEQUENCE) ||
			!sequence.ReadOptionalASN1(&keyID, &present, asn1.Tag(0).ContextSpecific()) {
			c.Defects = append(c.Defects, "malformed authority key identifier")
		}

		c.AuthorityKeyID = bytes.Clone(keyID)
	case oidFreshestCRL:
		c.HasFreshestCRL = true
		c.DeltaAddresses = readDistributionPoints(value, c.RawIssuer).uris
	case oidIssuerAltName:
	default:
		if critical {
			return fmt.Errorf("unsupported critical extension %s", oid)
		}
	}

	return nil
}

// readIssuingDistributionPoint reads issuingDistributionPoint (RFC 5280, 5.2.5). It accepts
// partitions by distribution point, certificate type or reason. It rejects indirect and
// attribute-certificate CRLs, whose serial numbers do not identify this CA's certificates.
func (c *CRL) readIssuingDistributionPoint(value cryptobyte.String) error {
	c.RawPartition = bytes.Clone(value)
	var point cryptobyte.String
	if !value.ReadASN1(&point, asn1.SEQUENCE) || !value.Empty() {
		return errors.New("malformed issuingDistributionPoint")
	}

	for tag := range uint8(6) {
		var content cryptobyte.String
		var present bool
		contextTag := asn1.Tag(tag).ContextSpecific()
		if tag == 0 {
			contextTag = contextTag.Constructed()
		}

		if !point.ReadOptionalASN1(&content, &present, contextTag) {
			return errors.New("malformed issuingDistributionPoint")
		}

		switch isTrue := present && !bytes.Equal(content, []byte{0}); {
		case present && tag == 0:
			var names distributionPointNames
			names.readPointName(content, c.RawIssuer)
			c.Scope.HasPointName = true
			c.Scope.Points = names.points()
		case isTrue && tag == 1:
			c.Scope.OnlyUsers = true
		case isTrue && tag == 2:
			c.Scope.OnlyCAs = true
		case present && tag == 3:
			c.Scope.OnlySomeReasons = true
		case isTrue && tag == 4:
			return errors.New("indirect CRLs (indirectCRL) are not supported; the CRL must list the CA's own certificates")
		case isTrue && tag == 5:
			return errors.New("CRLs of attribute certificates (onlyContainsAttributeCerts) are not supported")
		}
	}

	if !point.Empty() {
		return errors.New("malformed issuingDistributionPoint")
	}

	return nil
}
