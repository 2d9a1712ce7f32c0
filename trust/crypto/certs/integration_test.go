//go:build integration

package certs_test

import (
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A CRL with 100,000 entries round-trips through our parser and the library's.
func TestMadeCRL(t *testing.T) {
	ca := newCRLIssuer(t)
	want := newRevokedEntries(100_000)
	der, err := certs.MakeCRL(
		certs.CRLTemplate{
			Number:     big.NewInt(1 << 40),
			ThisUpdate: date("2026-06-01"),
			NextUpdate: date("2026-07-01"),
			Entries:    want,
		},
		ca.Certificate,
		ca.key,
	)
	if err != nil {
		t.Fatal(err)
	}

	got, err := certs.ParseCRL(der)
	if err != nil {
		t.Fatal(err)
	}

	if err := got.CheckSignatureFrom(ca.Certificate); err != nil {
		t.Fatal(err)
	}

	if !slices.EqualFunc(slices.Collect(got.Entries()), want, isSameEntry) {
		t.Error("Entries() differ from the entries that were written")
	}

	if len(got.Defects) > 0 {
		t.Errorf("Defects = %v, want none", got.Defects)
	}

	if got.Number != "1099511627776" {
		t.Errorf("Number = %q, want \"1099511627776\"", got.Number)
	}

	theirs, err := smx509.ParseRevocationList(der)
	if err != nil {
		t.Fatal(err)
	}

	if len(theirs.RevokedCertificateEntries) != len(want) || theirs.Number.Int64() != 1<<40 {
		t.Errorf("the other library reads %d entries, number %s", len(theirs.RevokedCertificateEntries), theirs.Number)
	}

	if _, err := certs.MakeCRL(certs.CRLTemplate{}, ca.Certificate, newKey(t)); err == nil {
		t.Error("MakeCRL with another key: no error")
	}

	der, err = certs.MakeCRL(
		certs.CRLTemplate{BaseNumber: big.NewInt(1), ThisUpdate: date("2026-06-01"), NextUpdate: date("2026-07-01")},
		ca.Certificate,
		ca.key,
	)
	if err != nil {
		t.Fatal(err)
	}

	if delta, err := certs.ParseCRL(der); err != nil || !delta.IsDelta {
		t.Errorf("ParseCRL(a made delta) = %v, want a delta CRL", err)
	}
}

// OpenSSL is an independent implementation.
func TestOpenSSLAcceptsTheChain(t *testing.T) {
	openssl := tier.RequireTool(t, "openssl")
	root := newRoot(t, caTemplate("Test Root", anyPathLen))
	sub := root.issue(t, caTemplate("Test CA", pathLenZero))
	leaf := sub.issue(t, leafTemplate("Leaf"))
	dir := t.TempDir()
	writePEM := func(name string, c authority) string {
		path := filepath.Join(dir, name)
		err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}), 0o600)
		if err != nil {
			t.Fatal(err)
		}

		return path
	}

	// OpenSSL applies the user ID only to the last certificate, so check each link separately.
	verifyWithOpenSSL := func(issuer, subject string) (string, error) {
		out, err := exec.Command(
			openssl, "verify", "-x509_strict", "-partial_chain", "-vfyopt", "distid:1234567812345678",
			"-attime", strconv.FormatInt(int64(validFrom.Add(day)), 10), "-CAfile", issuer, subject,
		).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}

	rootFile := writePEM("root", root)
	subFile := writePEM("sub", sub)
	leafFile := writePEM("leaf", leaf)
	for _, link := range [][2]string{{rootFile, subFile}, {subFile, leafFile}, {rootFile, rootFile}} {
		if out, err := verifyWithOpenSSL(link[0], link[1]); err != nil {
			t.Errorf("openssl verify of %s under %s: %v: %s", link[1], link[0], err, out)
		}
	}

	other := newRoot(t, caTemplate("Test Root", anyPathLen))
	if out, err := verifyWithOpenSSL(writePEM("other", other), subFile); err == nil {
		t.Errorf("openssl verify under another root = %s, want an error", out)
	}
}
