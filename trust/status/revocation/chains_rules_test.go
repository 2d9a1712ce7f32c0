//go:build integration

package revocation_test

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A deviation is a rule, named in docs/evidence/tests.md, by which a result differs from a
// suite's.
type deviation struct {
	name     string
	accepted bool // true if this project accepts the case and the suite rejects it
	applies  func(c *chainCase, parsed []*x509.Certificate) bool
}

func anyCertificate(f func(*x509.Certificate) bool) func(*chainCase, []*x509.Certificate) bool {
	return func(_ *chainCase, all []*x509.Certificate) bool { return slices.ContainsFunc(all, f) }
}

func extensionOf(c *x509.Certificate, id ...int) (value []byte, critical, ok bool) {
	for _, e := range c.Extensions {
		if e.Id.Equal(asn1.ObjectIdentifier(id)) {
			return e.Value, e.Critical, true
		}
	}

	return nil, false, false
}

func hasExtension(last int) func(*x509.Certificate) bool {
	return func(c *x509.Certificate) bool {
		_, _, ok := extensionOf(c, 2, 5, 29, last)
		return ok
	}
}

var deviations = []deviation{
	{"name constraints", false, anyCertificate(hasExtension(30))},
	{"certificate policies", false, anyCertificate(func(c *x509.Certificate) bool {
		return hasExtension(33)(c) || hasExtension(36)(c) || hasExtension(54)(c)
	})},
	{"certificate policies", true, func(_ *chainCase, all []*x509.Certificate) bool {
		return slices.ContainsFunc(all, hasExtension(36)) ||
			(slices.ContainsFunc(all, hasExtension(32)) && !sharePolicy(all))
	}},
	{"algorithms", false, func(c *chainCase, _ []*x509.Certificate) bool {
		dsa := []byte("\x06\x07\x2a\x86\x48\xce\x38\x04\x01")
		return slices.ContainsFunc(c.others, func(der []byte) bool { return bytes.Contains(der, dsa) })
	}},
	// an end entity's key on another curve than P-256
	{"algorithms", false, func(_ *chainCase, all []*x509.Certificate) bool {
		c, err := certs.Parse(all[0].Raw)
		if err != nil {
			return false
		}

		return !hasUsableKey(c)
	}},
	{"indirect lists", false, func(c *chainCase, _ []*x509.Certificate) bool { return c.refusesCRL("indirect") }},
	{"indirect lists", true, func(_ *chainCase, all []*x509.Certificate) bool { return namesCRLIssuer(all[0]) }},
	{"delta lists", false, func(c *chainCase, _ []*x509.Certificate) bool {
		return slices.ContainsFunc(c.crls, func(der []byte) bool {
			crl, err := certs.ParseCRL(der)
			return err == nil &&
				crl.IsDelta &&
				slices.ContainsFunc(slices.Collect(crl.Entries()), func(e certs.RevokedEntry) bool {
					return e.Reason == certs.RemoveFromCRL
				})
		})
	}},
	{"lists for a part", true, func(c *chainCase, _ []*x509.Certificate) bool {
		return slices.ContainsFunc(c.crls, func(der []byte) bool {
			crl, err := certs.ParseCRL(der)
			return err == nil && crl.RawPartition != nil
		})
	}},
}

// deviationRule returns the name of the first rule by which the answer may differ, or "".
func (c *chainCase) deviationRule(accepted bool) string {
	var parsed []*x509.Certificate
	for _, der := range slices.Concat([][]byte{c.leaf}, c.others, c.roots) {
		one, err := x509.ParseCertificate(der)
		switch {
		case err == nil:
			parsed = append(parsed, one)
		case accepted: // this project tolerates harmless defects that crypto/x509 rejects
			return "form"
		}
	}

	for _, d := range slices.Concat(deviations, formDeviations) {
		if d.accepted == accepted && len(parsed) > 0 && d.applies(c, parsed) {
			return d.name
		}
	}

	return ""
}

func (c *chainCase) refusesCRL(kind string) bool {
	return slices.ContainsFunc(c.crls, func(der []byte) bool {
		_, err := certs.ParseCRL(der)
		return err != nil && strings.Contains(err.Error(), kind)
	})
}

// sharePolicy reports whether all certificates except the trusted ones have a policy in common.
func sharePolicy(all []*x509.Certificate) bool {
	const anyPolicy = "2.5.29.32.0"
	var shared []string
	for i, c := range all {
		if bytes.Equal(c.RawIssuer, c.RawSubject) {
			continue
		}

		var own []string
		for _, p := range c.PolicyIdentifiers {
			own = append(own, p.String())
		}

		switch {
		case slices.Contains(own, anyPolicy):
		case i == 0 || shared == nil:
			shared = append([]string{}, own...)
		default:
			shared = slices.DeleteFunc(shared, func(p string) bool { return !slices.Contains(own, p) })
		}
	}

	return shared == nil || len(shared) > 0
}

// namesCRLIssuer reports whether a certificate says that somebody else signs its CRL (cRLIssuer).
func namesCRLIssuer(c *x509.Certificate) bool {
	value, _, ok := extensionOf(c, 2, 5, 29, 31)
	var points []struct {
		Point  asn1.RawValue  `asn1:"optional,tag:0"`
		Reason asn1.BitString `asn1:"optional,tag:1"`
		Issuer asn1.RawValue  `asn1:"optional,tag:2"`
	}
	_, err := asn1.Unmarshal(value, &points)
	return ok && err == nil && len(points) > 0 && len(points[0].Issuer.FullBytes) > 0
}

var tableRow = regexp.MustCompile(`(?m)^\| \*\*([^*]+)\*\* \|`)

// documentedRules reads the names of the rules off the page.
func documentedRules(t *testing.T) map[string]bool {
	page, err := os.ReadFile("../../../docs/evidence/tests.md")
	if err != nil {
		t.Fatal(err)
	}

	rules := map[string]bool{}
	for _, row := range tableRow.FindAllStringSubmatch(string(page), -1) {
		rules[row[1]] = true
	}

	for _, d := range slices.Concat(deviations, formDeviations) {
		if !rules[d.name] {
			t.Errorf("docs/evidence/tests.md has no rule %q", d.name)
		}
	}

	return rules
}

// hasUsableKey reports whether an end entity's key may sign credentials, or is on P-256, which stands
// in for SM2 in the suites.
func hasUsableKey(c *certs.Certificate) bool {
	_, ok := c.Algorithm()
	return ok || c.KeyType() == "P-256"
}
