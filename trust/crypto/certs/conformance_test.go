//go:build integration

package certs_test

import (
	"bytes"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// readCertificate parses a PEM file; name may ask for the n-th certificate with #n.
func readCertificate(t *testing.T, dir, name string) *certs.Certificate {
	t.Helper()
	file, number, numbered := strings.Cut(name, "#")
	data, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}

	all, err := certs.ParsePEM(data)
	if err != nil {
		t.Fatalf("ParsePEM(%s): %v", file, err)
	}

	n := 1
	if numbered {
		if n, err = strconv.Atoi(number); err != nil {
			t.Fatal(err)
		}
	}

	if n > len(all) {
		t.Fatalf("ParsePEM(%s) = %d certificates, want at least %d", file, len(all), n)
	}

	return all[n-1]
}

// readJSON reads a file of expected results. It fails the test if the file is missing.
func readJSON(t *testing.T, path string, into any) {
	t.Helper()
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("no %s", path)
	}

	if err != nil {
		t.Fatal(err)
	}

	if err := json.Unmarshal(data, into); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

var usageNames = map[string]certs.KeyUsage{
	"digitalSignature":  certs.DigitalSignature,
	"nonRepudiation":    certs.NonRepudiation,
	"contentCommitment": certs.NonRepudiation,
	"keyEncipherment":   certs.KeyEncipherment,
	"dataEncipherment":  certs.DataEncipherment,
	"keyAgreement":      certs.KeyAgreement,
	"keyCertSign":       certs.KeyCertSign,
	"cRLSign":           certs.CRLSign,
	"encipherOnly":      certs.EncipherOnly,
	"decipherOnly":      certs.DecipherOnly,
}

type expectation struct {
	File, Subject, SerialHex, SM3Der, SHA256Der, SubjectKeyID, AuthorityKeyID, ChainsTo, VerifiedAt, Result string
	NotBefore, NotAfter                                                                                     trust.Time
	KeyUsage                                                                                                []string
	// The test chain's file only.
	Expected             string
	IssuerSignatureValid *bool
	At                   map[string]string
}

func assertFieldsMatch(t *testing.T, c *certs.Certificate, want expectation) {
	t.Helper()
	if got := c.Digest().String(); got != want.SM3Der {
		t.Errorf("%s: Digest() = %s, want %s", want.File, got, want.SM3Der)
	}

	if c.SubjectText != want.Subject && formatNameWithStdlib(c.RawSubject) != want.Subject {
		t.Errorf("%s: SubjectText = %s, want %s", want.File, c.SubjectText, want.Subject)
	}

	if strings.TrimLeft(c.SerialText, "0") != strings.TrimLeft(want.SerialHex, "0") {
		t.Errorf("%s: SerialText = %s, want %s", want.File, c.SerialText, want.SerialHex)
	}

	if c.NotBefore != want.NotBefore || c.NotAfter != want.NotAfter {
		t.Errorf("%s: validity = %v to %v, want %v to %v",
			want.File, c.NotBefore, c.NotAfter, want.NotBefore, want.NotAfter)
	}

	var usage certs.KeyUsage
	for _, name := range want.KeyUsage {
		bit, ok := usageNames[name]
		if !ok {
			t.Fatalf("%s: unknown key usage %q in the expectation", want.File, name)
		}

		usage |= bit
	}

	if c.KeyUsage != usage {
		t.Errorf("%s: KeyUsage = %b, want %b", want.File, c.KeyUsage, usage)
	}

	if _, ok := c.Algorithm(); !ok {
		t.Errorf("%s: no algorithm fits its key: %q", want.File, c.Defects)
	}

	if len(c.Defects) > 0 { // defects of real certificates are logged, not rejected
		t.Logf("%s: Defects = %q", want.File, c.Defects)
	}
}

// formatNameWithStdlib formats a name like the standard library, which abbreviates some attributes
// differently.
func formatNameWithStdlib(raw []byte) string {
	var name pkix.RDNSequence
	if _, err := asn1.Unmarshal(raw, &name); err != nil {
		return ""
	}

	return name.String()
}

// Each real certificate has the fields of expected.json and chains to its root, but to no
// certificate outside its path.
func TestConformanceProvincialChains(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "certs")
	var file struct{ Certs []expectation }
	readJSON(t, filepath.Join(dir, "expected.json"), &file)
	roots := make(map[string]*certs.Certificate)
	all := make([]*certs.Certificate, len(file.Certs))
	for i, want := range file.Certs {
		all[i] = readCertificate(t, dir, want.File)
		if want.ChainsTo == want.File {
			roots[want.File] = all[i]
		}
	}

	if len(roots) == 0 {
		t.Fatal("the folder has no root")
	}

	assertAllCertificatesParse(t, dir)
	for i, want := range file.Certs {
		c := all[i]
		assertFieldsMatch(t, c, want)
		at, err := trust.ParseTime(want.VerifiedAt)
		if err != nil {
			t.Fatal(err)
		}

		if roots[want.ChainsTo] == nil {
			t.Logf("%s: its root is not in the folder", want.File)
			continue
		}

		path, err := findPath(c, all, []*certs.Certificate{roots[want.ChainsTo]})
		if err != nil {
			t.Errorf("FindPath(%s) under %s: %v, want a path", want.File, want.ChainsTo, err)
			continue
		}

		if path[len(path)-1] != roots[want.ChainsTo] || path[0] != c {
			t.Errorf("FindPath(%s) does not go from the certificate to the root", want.File)
		}

		if _, ok := certs.AllInForce(path, at); ok != (want.Result == "valid") {
			t.Errorf("AllInForce(%s, %s) = %v, want %s", want.File, want.VerifiedAt, ok, want.Result)
		}

		for j, other := range all {
			if slices.Contains(path, other) || i == j {
				continue
			}

			if _, err := findPath(c, all, []*certs.Certificate{other}); !errors.Is(err, certs.ErrNoPath) {
				t.Errorf("FindPath(%s) under %s = %v, want ErrNoPath", want.File, file.Certs[j].File, err)
			}
		}
	}
}

// assertAllCertificatesParse parses every certificate in the directory, including those without
// expected results.
func assertAllCertificatesParse(t *testing.T, dir string) {
	t.Helper()
	for _, pattern := range []string{"*.pem", "*.crt", "*.cer", "*.der"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			t.Fatal(err)
		}

		for _, file := range files {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}

			all, err := certs.ParsePEM(data)
			if bytes.HasPrefix(data, []byte{0x30}) {
				all = make([]*certs.Certificate, 1)
				all[0], err = certs.Parse(data)
			}

			if err != nil {
				t.Errorf("%s: %v", filepath.Base(file), err)
				continue
			}

			for _, c := range all {
				if len(c.Defects) > 0 {
					t.Logf("%s: %s: %q", filepath.Base(file), c.SubjectText, c.Defects)
				}
			}
		}
	}
}

// Each of Tongsuo's test certificates is valid, expired or of an unknown authority, as
// expected.json says.
func TestConformanceTestChain(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "certs", "tongsuo")
	var file struct{ Certs []expectation }
	readJSON(t, filepath.Join(dir, "expected.json"), &file)
	var roots, intermediates []*certs.Certificate
	for _, want := range file.Certs {
		c := readCertificate(t, dir, want.File)
		switch {
		case c.IsCA && c.CheckSignatureFrom(c) == nil:
			roots = append(roots, c)
		case c.IsCA:
			intermediates = append(intermediates, c)
		}
	}

	if len(roots) == 0 {
		t.Fatal("the chain has no root in the folder")
	}

	today, _ := trust.ParseTime("2026-11-22T00:00:00Z")
	for _, want := range file.Certs {
		c := readCertificate(t, dir, want.File)
		assertFieldsMatch(t, c, want)
		got := "unknown-authority"
		path, err := findPath(c, intermediates, roots)
		if err == nil {
			got = "valid"
			if _, ok := certs.AllInForce(path, today); !ok {
				got = "expired"
			}
		}

		if got != want.Expected {
			t.Errorf("%s is %s (%v), want %s", want.File, got, err, want.Expected)
		}

		if want.IssuerSignatureValid != nil && *want.IssuerSignatureValid != (err == nil) {
			t.Errorf("FindPath(%s): %v, want a good signature: %v", want.File, err, *want.IssuerSignatureValid)
		}

		for moment, expected := range want.At {
			at, err := trust.ParseTime(moment)
			if err != nil {
				t.Fatal(err)
			}

			if _, ok := certs.AllInForce(path, at); len(path) > 0 && ok != (expected == "valid") {
				t.Errorf("AllInForce(%s, %s) = %v, want %s", want.File, moment, ok, expected)
			}
		}
	}
}

// Every ECDSA and RSA certificate of the public test data parses and has an algorithm, or gives a
// reason why not.
func TestConformanceOtherAlgorithms(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(conformance.Dir(t), "dcc", "*", "*.json"))
	if err != nil {
		t.Fatal(err)
	}

	read := 0
	for _, path := range files {
		var file struct {
			TestCtx struct{ Certificate string } `json:"TESTCTX"`
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		if json.Unmarshal(data, &file) != nil || file.TestCtx.Certificate == "" {
			continue
		}

		der, err := base64.StdEncoding.DecodeString(strings.TrimSpace(file.TestCtx.Certificate))
		if err != nil {
			t.Logf("%s: certificate is not base64: %v", path, err)
			continue
		}

		name := filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))
		c, err := certs.Parse(der)
		if err != nil {
			t.Errorf("Parse(%s): %v", name, err)
			continue
		}

		read++
		if _, ok := c.Algorithm(); !ok && !errors.Is(c.CheckCanSign(certs.SignDocuments), certs.ErrKeyAlgorithm) {
			t.Errorf("%s: no algorithm, but CheckCanSign = %v", name, c.CheckCanSign(certs.SignDocuments))
		}

		if err := c.CheckCanSign(certs.SignDocuments); err != nil {
			t.Logf("%s may not sign credentials: %v", name, err)
		}
	}

	if read == 0 {
		t.Fatal("the folder has no such certificate")
	}

	t.Logf("%d certificates read", read)
}

// The demonstration root of the OFD files has cA but is missing keyCertSign: its key verifies the
// children, and no path is built through it.
func TestConformanceRootWithoutCertSign(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "ofd")
	var file struct {
		Certs []struct {
			File                         string
			SignatureByRootKeyValid      *bool
			SMX509CheckSignatureFromRoot string
			Cert                         expectation
		}
	}
	readJSON(t, filepath.Join(dir, "expected.json"), &file)
	var root *certs.Certificate
	for _, want := range file.Certs {
		c := readCertificate(t, dir, want.File)
		want.Cert.File = want.File
		if got := c.Digest().String(); got != want.Cert.SM3Der {
			t.Errorf("%s: Digest() = %s, want %s", want.File, got, want.Cert.SM3Der)
		}

		if err := c.CheckCanSign(certs.SignDocuments); err != nil && !c.IsCA {
			t.Errorf("%s: CheckCanSign = %v, want nil", want.File, err)
		}

		if root == nil && c.IsCA {
			root = c
		}

		if want.SignatureByRootKeyValid == nil {
			continue
		}

		if root == nil {
			t.Fatal("no root stands before the first certificate that it signed")
		}

		if got := c.VerifiesUnder(root); got != *want.SignatureByRootKeyValid {
			t.Errorf("%s: VerifiesUnder(root) = %v, want %v", want.File, got, *want.SignatureByRootKeyValid)
		}

		if err := c.CheckSignatureFrom(root); (err != nil) != (want.SMX509CheckSignatureFromRoot != "") {
			t.Errorf("%s: CheckSignatureFrom(root) = %v, want an error: %q",
				want.File, err, want.SMX509CheckSignatureFromRoot)
		}
	}
}
