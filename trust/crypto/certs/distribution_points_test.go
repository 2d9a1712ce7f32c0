package certs

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/der"
)

func uriName(uri string) []byte { return der.Element(0x86, []byte(uri)) }

func fullName(names ...[]byte) []byte { return der.Tagged(0, der.Tagged(0, names...)) }

func rdn(last int, value string) []byte {
	return der.Sequence(der.OID(2, 5, 4, last), der.Element(12, []byte(value)))
}

var (
	countryName   = der.Sequence(der.Set(rdn(6, "CN")))
	directoryName = der.Tagged(4, der.Sequence(der.Set(rdn(6, "CN")), der.Set(rdn(3, "crl 2"))))
)

var distributionPointCases = []struct {
	points [][]byte
	want   []string
}{
	{[][]byte{fullName(directoryName)}, nil},
	{
		[][]byte{fullName(uriName("ftp://a/1"), uriName("http://a/1")), fullName(uriName("http://a/1"))},
		[]string{"ftp://a/1", "http://a/1"},
	},
	{[][]byte{fullName(uriName("ldap://a/o=\xd6\xd0\xb9\xfa"))}, []string{"ldap://a/o=中国"}},
	{
		[][]byte{fullName(directoryName), fullName(uriName("Ldap://a:3890/c=cn"))},
		[]string{"ldap://a:3890/CN=crl 2,C=CN"},
	},
	{
		[][]byte{fullName(directoryName, uriName("ldap://a/cn=crl 2,c=cn"), uriName("ldap://a/c=de"))},
		[]string{"ldap://a/cn=crl 2,c=cn", "ldap://a/c=de"},
	},
	{
		[][]byte{der.Tagged(0, der.Tagged(1, rdn(3, "crl3"))), fullName(uriName("ldap://a"))},
		[]string{"ldap://a:389/CN=crl3,C=CN"},
	},
	{[][]byte{append(fullName(uriName("http://a/some-reasons")), 0x81, 2, 6, 0x40)}, nil},
}

func pointsExtension(points [][]byte) (value []byte) {
	for _, p := range points {
		value = append(value, der.Sequence(p)...)
	}

	return der.Sequence(value)
}

// Each case, shared with the fuzz target, has the DER-encoded distribution points of a certificate
// and the URLs that CRLAddresses must return. Duplicates are dropped, GBK is decoded, and a
// directory name completes an LDAP server's address. A directory name alone, or a point for only
// some revocation reasons, yields no URL.
func TestCRLAddresses(t *testing.T) {
	for i, c := range distributionPointCases {
		cert := &Certificate{RawIssuer: countryName, rawCRLDistributionPoints: pointsExtension(c.points)}
		got := cert.CRLAddresses()
		if !slices.Equal(got, c.want) {
			t.Errorf("case %d: CRLAddresses() = %q, want %q", i, got, c.want)
		}
	}
}

func FuzzCRLPoints(f *testing.F) {
	for _, c := range distributionPointCases {
		f.Add(pointsExtension(c.points))
	}

	f.Fuzz(func(t *testing.T, value []byte) {
		cert := &Certificate{RawIssuer: countryName, rawCRLDistributionPoints: value}
		if got := cert.CRLPoints(); len(got) > 2*maxPointNames {
			t.Errorf("CRLPoints() has %d points", len(got))
		}
	})
}
