//go:build integration

package revocation_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"slices"
	"strings"
)

// formDeviations are Web PKI and encoding rules by which the suites reject cases that this project
// accepts.
var formDeviations = []deviation{
	{"host names", true, func(c *chainCase, all []*x509.Certificate) bool {
		return c.host != "" && !matchesHost(all[0], c.host)
	}},
	{"purposes of web servers", true, func(c *chainCase, all []*x509.Certificate) bool {
		_, critical, _ := extensionOf(all[0], 2, 5, 29, 37)
		return c.host != "" &&
			(critical || !slices.Equal(all[0].ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) ||
				slices.ContainsFunc(all[1:], func(ca *x509.Certificate) bool { return len(ca.ExtKeyUsage) > 0 }))
	}},
	{"a caller's limit of length", true, func(c *chainCase, _ []*x509.Certificate) bool {
		return c.depth != nil && len(c.others) > *c.depth
	}},
	{"form", true, func(c *chainCase, all []*x509.Certificate) bool {
		return all[0].IsCA || slices.ContainsFunc(all, hasUnusualForm) ||
			slices.ContainsFunc(c.crls, hasUnusualCRLNumber)
	}},
}

// matchesHost reports whether a web server's certificate is for a host by the strictest reading: no
// wildcards, which suites limit in many ways, and no common name beside the alternative names.
func matchesHost(leaf *x509.Certificate, host string) bool {
	isUnusual := func(name string) bool { return strings.ContainsAny(name, "*_") || net.ParseIP(name) != nil }
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}

	cn := leaf.Subject.CommonName
	return leaf.VerifyHostname(host) == nil &&
		!slices.ContainsFunc(leaf.DNSNames, isUnusual) &&
		(cn == "" || !strings.ContainsAny(cn, ".:") || slices.Contains(names, cn))
}

// hasUnusualForm reports whether a certificate deviates from RFC 5280 or the Web PKI profile in a
// way that is irrelevant here.
func hasUnusualForm(c *x509.Certificate) bool {
	selfSigned := bytes.Equal(c.RawIssuer, c.RawSubject)
	_, criticalSubject, _ := extensionOf(c, 2, 5, 29, 14)
	_, criticalConstraints, constraints := extensionOf(c, 2, 5, 29, 19)
	_, criticalNames, names := extensionOf(c, 2, 5, 29, 17)
	key, isRSA := c.PublicKey.(*rsa.PublicKey)
	return c.Version != 3 || c.SerialNumber.Sign() <= 0 || len(c.SerialNumber.Bytes()) >= 20 ||
		(c.IsCA && len(c.SubjectKeyId) == 0) || criticalSubject || hasUnusualAuthorityKey(c, selfSigned) ||
		(constraints && c.IsCA && !criticalConstraints) ||
		(c.KeyUsage != 0 && c.IsCA != (c.KeyUsage&x509.KeyUsageCertSign != 0)) ||
		(names && criticalNames != (len(c.Subject.Names) == 0)) ||
		(isRSA && key.N.BitLen()%8 != 0)
}

// hasUnusualAuthorityKey reports whether the authority key identifier is anything but a
// non-critical key identifier. Only a root may omit it.
func hasUnusualAuthorityKey(c *x509.Certificate, selfSigned bool) bool {
	value, critical, ok := extensionOf(c, 2, 5, 29, 35)
	if !ok {
		return !selfSigned
	}

	var fields []asn1.RawValue
	_, err := asn1.Unmarshal(value, &fields)
	return critical ||
		err != nil ||
		len(fields) != 1 ||
		fields[0].Tag != 0 ||
		(selfSigned && !bytes.Equal(fields[0].Bytes, c.SubjectKeyId))
}

// hasUnusualCRLNumber reports whether a CRL is missing its number, or has it critical.
func hasUnusualCRLNumber(der []byte) bool {
	list, err := x509.ParseRevocationList(der)
	return err != nil || list.Number == nil || slices.ContainsFunc(list.Extensions, func(e pkix.Extension) bool {
		return e.Critical && e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 20})
	})
}
