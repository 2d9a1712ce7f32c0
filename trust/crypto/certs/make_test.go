package certs_test

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const day = 24 * time.Hour

var validFrom = trust.TimeOf(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))

func newKey(t testing.TB) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	return key
}

func mustParse(t testing.TB, der []byte) *certs.Certificate {
	t.Helper()
	c, err := certs.Parse(der)
	if err != nil {
		t.Fatalf("Parse: %v", err)
	}

	return c
}

// A CA's path length is the number of CAs that may follow it in a path.
const (
	anyPathLen  = -1
	pathLenZero = 0
	pathLenOne  = 1
)

func caTemplate(name string, pathLen int) certs.Template {
	return certs.Template{
		CommonName:   name,
		Organization: "Test Authority",
		NotBefore:    validFrom,
		NotAfter:     validFrom.Add(3650 * day),
		IsCA:         true,
		PathLen:      pathLen,
	}
}

func leafTemplate(name string) certs.Template {
	return certs.Template{
		CommonName:       name,
		Organization:     "Test Authority",
		OrganizationCode: "11310000MAFAKE0193",
		NotBefore:        validFrom,
		NotAfter:         validFrom.Add(365 * day),
	}
}

// An authority is a CA certificate and its key.
type authority struct {
	*certs.Certificate
	key *sm2sig.PrivateKey
}

func newRoot(t testing.TB, template certs.Template) authority {
	t.Helper()
	return newRootWithKey(t, template, newKey(t))
}

func newRootWithKey(t testing.TB, template certs.Template, key *sm2sig.PrivateKey) authority {
	t.Helper()
	der, err := certs.CreateSelfSigned(rand.Reader, template, key)
	if err != nil {
		t.Fatal(err)
	}

	return authority{mustParse(t, der), key}
}

func (a authority) issue(t testing.TB, template certs.Template) authority {
	t.Helper()
	return a.issueForKey(t, template, newKey(t))
}

func (a authority) issueForKey(t testing.TB, template certs.Template, key *sm2sig.PrivateKey) authority {
	t.Helper()
	der, err := certs.Issue(rand.Reader, template, key.Public(), a.Certificate, a.key)
	if err != nil {
		t.Fatal(err)
	}

	return authority{mustParse(t, der), key}
}

// All templates name the organization "Test Authority". The leaf's also has an organization code,
// and is valid for 365 days.
func TestIssuedCertificatesMatchTheirTemplates(t *testing.T) {
	root := newRoot(t, caTemplate("Test Root", anyPathLen))
	sub := root.issue(t, caTemplate("Test CA", pathLenZero))
	leaf := sub.issue(t, leafTemplate("测试机关"))

	for _, c := range []*certs.Certificate{root.Certificate, sub.Certificate, leaf.Certificate} {
		if len(c.Defects) > 0 {
			t.Errorf("%s: Defects = %q, want none", c.SubjectText, c.Defects)
		}

		if alg, ok := c.Algorithm(); !ok || alg != certs.SM2 {
			t.Errorf("%s: Algorithm() = %s, %v, want SM2", c.SubjectText, alg, ok)
		}

		if len(c.SerialText) != 32 {
			t.Errorf("%s: len(SerialText) = %v, want 32", c.SubjectText, len(c.SerialText))
		}

		if len(c.SerialDER) != 18 || c.SerialDER[0] != 2 {
			t.Errorf("%s: SerialDER = %x, want an INTEGER of 16 bytes", c.SubjectText, c.SerialDER)
		}
	}

	if got := root.KeyID(); got != root.key.Public().ID() {
		t.Errorf("root.KeyID() = %v, want %v", got, root.key.Public().ID())
	}

	if got := leaf.KeyID(); got != leaf.key.Public().ID() {
		t.Errorf("leaf.KeyID() = %v, want %v", got, leaf.key.Public().ID())
	}

	if !root.IsCA || root.PathLen != -1 {
		t.Errorf("root: IsCA, PathLen = %v, %d, want true, -1", root.IsCA, root.PathLen)
	}

	if !sub.IsCA || sub.PathLen != 0 {
		t.Errorf("sub: IsCA, PathLen = %v, %d, want true, 0", sub.IsCA, sub.PathLen)
	}

	if leaf.IsCA || leaf.PathLen != -1 {
		t.Errorf("leaf: IsCA, PathLen = %v, %d, want false, -1", leaf.IsCA, leaf.PathLen)
	}

	if root.KeyUsage != certs.KeyCertSign|certs.CRLSign {
		t.Errorf("root.KeyUsage = %v, want %v", root.KeyUsage, certs.KeyCertSign|certs.CRLSign)
	}

	if leaf.KeyUsage != certs.DigitalSignature|certs.NonRepudiation {
		t.Errorf("leaf.KeyUsage = %v, want %v", leaf.KeyUsage, certs.DigitalSignature|certs.NonRepudiation)
	}

	if leaf.SubjectText != "CN=测试机关,O=Test Authority,C=CN" {
		t.Errorf("leaf.SubjectText = %q, want \"CN=测试机关,O=Test Authority,C=CN\"", leaf.SubjectText)
	}

	if leaf.IssuerText != sub.SubjectText {
		t.Errorf("leaf.IssuerText = %v, want %v", leaf.IssuerText, sub.SubjectText)
	}

	if leaf.OrganizationCode() != "11310000MAFAKE0193" || root.OrganizationCode() != "" {
		t.Errorf("OrganizationCode() = %q for the leaf, %q for the root",
			leaf.OrganizationCode(), root.OrganizationCode())
	}

	if leaf.NotBefore != validFrom || leaf.NotAfter != validFrom.Add(365*day) {
		t.Errorf("leaf is valid %v to %v", leaf.NotBefore, leaf.NotAfter)
	}

	if !slices.Equal(leaf.AuthorityKeyID, sub.SubjectKeyID) {
		t.Errorf("leaf.AuthorityKeyID = %v, want %v", leaf.AuthorityKeyID, sub.SubjectKeyID)
	}

	if !slices.Equal(root.AuthorityKeyID, root.SubjectKeyID) {
		t.Errorf("root.AuthorityKeyID = %v, want %v", root.AuthorityKeyID, root.SubjectKeyID)
	}

	if len(sub.SubjectKeyID) == 0 {
		t.Error("sub.SubjectKeyID is empty")
	}

	if err := leaf.CheckCanSign(certs.SignDocuments); err != nil {
		t.Errorf("CheckCanSign of the leaf = %v", err)
	}

	if err := root.CheckCanSign(certs.SignDocuments); !errors.Is(err, certs.ErrKeyUsage) {
		t.Errorf("CheckCanSign of the root = %v, want ErrKeyUsage", err)
	}

	for _, step := range [][2]authority{{root, root}, {sub, root}, {leaf, sub}} {
		if err := step[0].CheckSignatureFrom(step[1].Certificate); err != nil {
			t.Errorf("%s under %s: %v", step[0].SubjectText, step[1].SubjectText, err)
		}
	}

	for _, step := range [][2]authority{{root, sub}, {sub, sub}, {leaf, root}, {leaf, leaf}} {
		if err := step[0].CheckSignatureFrom(step[1].Certificate); err == nil {
			t.Errorf("%s under %s was taken", step[0].SubjectText, step[1].SubjectText)
		}
	}
}

func TestIssueRejectsInvalidTemplatesAndIssuers(t *testing.T) {
	root := newRoot(t, caTemplate("Test Root", pathLenZero))
	leaf := root.issue(t, leafTemplate("Leaf"))
	key := newKey(t)
	leafWith := func(change func(*certs.Template)) certs.Template {
		template := leafTemplate("Leaf")
		change(&template)
		return template
	}

	for name, c := range map[string]struct {
		template certs.Template
		issuer   authority
	}{
		"no name":               {leafWith(func(t *certs.Template) { t.CommonName = "" }), root},
		"ends before it begins": {leafWith(func(t *certs.Template) { t.NotAfter = t.NotBefore }), root},
		"serial zero":           {leafWith(func(t *certs.Template) { t.Serial = []byte{0} }), root},
		"serial too long":       {leafWith(func(t *certs.Template) { t.Serial = make([]byte, 21) }), root},
		"code with a space":     {leafWith(func(t *certs.Template) { t.OrganizationCode = "1131 0000" }), root},
		"issuer is a leaf":      {leafTemplate("Leaf"), leaf},
		"other key":             {leafTemplate("Leaf"), authority{root.Certificate, key}},
		"CA below path length":  {caTemplate("Sub", pathLenZero), root},
	} {
		_, err := certs.Issue(rand.Reader, c.template, key.Public(), c.issuer.Certificate, c.issuer.key)
		if err == nil {
			t.Errorf("Issue with %s succeeded, want an error", name)
		}
	}

	c := mustParse(t, mustIssue(t, root, leafWith(func(t *certs.Template) { t.Serial = []byte{0x80, 1} })))
	if c.SerialText != "8001" ||
		string(c.SerialDER) != "\x02\x03\x00\x80\x01" {
		t.Errorf("serial 8001 reads as %s, % x", c.SerialText, c.SerialDER)
	}
}

func mustIssue(t *testing.T, issuer authority, template certs.Template) []byte {
	t.Helper()
	der, err := certs.Issue(rand.Reader, template, newKey(t).Public(), issuer.Certificate, issuer.key)
	if err != nil {
		t.Fatal(err)
	}

	return der
}

func TestVerifySM2(t *testing.T) {
	c := newRoot(t, leafTemplate("Signer"))
	message := []byte("message")
	raw, err := c.key.SignRaw(message)
	if err != nil {
		t.Fatal(err)
	}

	der, err := c.key.Sign(message)
	if err != nil {
		t.Fatal(err)
	}

	if !c.Verify(certs.SM2, message, raw) {
		t.Error("a good signature does not verify")
	}

	if c.Verify(certs.SM2, message, der) {
		t.Error("one form of the signature passes for the other")
	}

	if c.Verify("", message, raw) {
		t.Error("Verify(no algorithm) = true, want false")
	}

	if c.Verify("RS256", message, raw) {
		t.Error("Verify(RS256) = true, want false")
	}

	if c.Verify(certs.SM2, []byte("other"), raw) {
		t.Error("Verify(a different message) = true, want false")
	}

	if c.Verify(certs.SM2, message, nil) {
		t.Error("Verify(no signature) = true, want false")
	}
}
