package crladdress_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

var validAddresses = map[string]crladdress.Address{
	"ldap://ldap.ca.example:2389/cn=crl1603,ou=crl16,ou=crl,c=cn?certificateRevocationList,*?base?cn=crl1603": {
		HostPort: "ldap.ca.example:2389",
		IsLDAP:   true,
		DN:       "cn=crl1603,ou=crl16,ou=crl,c=cn",
	},
	"ldap://192.0.2.1/CN=crl 7, O=某省 数字认证,C=CN?certificateRevocationList;binary": {
		HostPort: "192.0.2.1:389",
		IsLDAP:   true,
		DN:       "CN=crl 7, O=某省 数字认证,C=CN",
	},
	"ldap://[2001:db8::1]/o=%D6%D0%B9%FA%20CA,c=cn": {HostPort: "[2001:db8::1]:389", IsLDAP: true, DN: "o=中国 CA,c=cn"},
	"Ldap://CA.example:3890/c=cn":                   {HostPort: "ca.example:3890", IsLDAP: true, DN: "c=cn"},
	"ldap://ca.example":                             {HostPort: "ca.example:389", IsLDAP: true},
	"http://ca.example:2389/cn=crl1,c=cn?certificateRevocationList,*?base?cn=crl1": {
		HostPort: "ca.example:2389",
		URL:      "http://ca.example:2389/cn=crl1,c=cn?certificateRevocationList,*?base?cn=crl1",
		IsLDAP:   true,
		DN:       "cn=crl1,c=cn",
	},
	"HTTP://ca.example/SM2 CA/证%20100%.crl ": {
		HostPort: "ca.example:80",
		URL:      "http://ca.example/SM2%20CA/%E8%AF%81%20100%25.crl",
	},
	"https://ca.example?id=1": {HostPort: "ca.example:443", URL: "https://ca.example/?id=1"},
}

// Parse normalizes HTTP and LDAP addresses of CRLs. It rejects other schemes, credentials and
// malformed addresses. validAddresses, shared with the fuzz target, maps each text to its expected
// host and port, URL and LDAP name.
func TestParse(t *testing.T) {
	for text, want := range validAddresses {
		if got, err := crladdress.Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %+v, %v, want %+v", text, got, err, want)
		}
	}

	for _, text := range []string{
		"",
		"ca.example/ca.crl",
		"ftp://ca.example/ca.crl",
		"file:///etc/passwd",
		"ldap:///cn=crl1,c=cn",
		"http://user:word@ca.example/",
		"ldap://ca.example:99999/c=cn",
		"ldap://ca.example/ca.crl",
		"ldap://ca.example/cn=%00",
		"http://ca.example/\r\nHost: x",
		`ldap://ca.example/o="My Co., Ltd.,c=cn`,
		"http://127.1/",
		"http://ca.example/\xff",
		"http://ca.example/" + strings.Repeat("a", crladdress.MaxBytes),
	} {
		if got, err := crladdress.Parse(text); err == nil {
			t.Errorf("Parse(%q) = %+v, want an error", text, got)
		}
	}
}

func TestEquivalentAddressesNameOnePoint(t *testing.T) {
	groups := [][]string{ // the addresses of each group name one point
		{
			"ldap://a.example/cn=crl1,o=My CA,c=cn",
			"LDAP://b.example:2389/CN = CRL1, O=my%20%20ca, C=CN?x",
			`http://c.example/c=cn,o=My\20CA,cn=crl1`,
		},
		{"ldap://a.example/cn=crl10,o=My CA,c=cn"},
		{`ldap://a.example/cn=crl1\,o=My CA,c=cn`},
		{
			`ldap://a.example/o=My Co.\, Ltd.,c=cn`,
			"ldap://a.example/O=%22My%20Co.,%20Ltd.%22,C=CN",
			`ldap://a.example/c=cn, o= "My Co., Ltd." `,
		},
		{"http://a.example/a b.crl", "http://A.example:80/a%20b.crl"},
		{"http://b.example/a b.crl"},
		{"http://a.example/a b.crl?part=2"},
	}
	seen := map[crladdress.Point]int{}
	for i, group := range groups {
		for _, text := range group {
			a, err := crladdress.Parse(text)
			if err != nil {
				t.Fatal(err)
			}

			seen[a.Point()] = i
			if len(seen) != i+1 {
				t.Fatalf("Point of %q = %q, want that of its group alone", text, a.Point())
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range validAddresses {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		a, err := crladdress.Parse(text)
		if err != nil {
			return
		}

		if a.Point() == "" || (a.URL == "" && !a.IsLDAP) {
			t.Errorf("Parse(%q) = %+v, which names nothing", text, a)
		}

		if u, err := url.Parse(a.URL); a.URL != "" && (err != nil || !strings.HasPrefix(a.HostPort, u.Host)) {
			t.Errorf("Parse(%q) = %+v, but net/url reads %v, %v", text, a, u, err)
		}
	})
}
