//go:build integration

package certs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// For every third-party CRL that both parsers accept, ParseCRL and smx509 agree on the number of
// entries, and on whether each CA with the issuer's name signed it. If ParseCRL rejects a CRL, its
// error must be a refusal.
func TestConformanceCRLs(t *testing.T) {
	root := conformance.Dir(t)
	var cas []*certs.Certificate
	read := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || d.IsDir() || (ext != ".pem" && ext != ".crt" && ext != ".cer") {
			return err
		}

		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		if all, err := certs.ParsePEM(data); err == nil {
			cas = append(cas, all...)
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".crl" {
			return err
		}

		read++
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		assertCRLAgreesWithLibrary(t, filepath.Base(path), data, cas)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if read == 0 {
		t.Log("the conformance data has no CRL: there is nothing to compare")
	}
}

func assertCRLAgreesWithLibrary(t *testing.T, name string, data []byte, cas []*certs.Certificate) {
	t.Helper()
	der, err := certs.CRLFromFile(data)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}

	crl, err := certs.ParseCRL(der)
	if err != nil {
		if _, rejected := trust.AsRefusal(err); !rejected {
			t.Errorf("%s: ParseCRL = %v, want a refusal", name, err)
		}

		t.Logf("%s: %v", name, err)
		return
	}

	t.Logf("%s: %s, number %s, %d entries, part %x, defects %q",
		name, crl.IssuerText, crl.Number, crl.EntryCount, crl.RawPartition, crl.Defects)
	other, err := smx509.ParseRevocationList(der)
	if err != nil {
		t.Logf("%s: the library refuses it: %v", name, err)
		return
	}

	if len(other.RevokedCertificateEntries) != crl.EntryCount {
		t.Errorf("%s: %d entries, the library has %d", name, crl.EntryCount, len(other.RevokedCertificateEntries))
	}

	for _, ca := range cas {
		issuer, err := smx509.ParseCertificate(ca.Raw)
		if err != nil || string(ca.RawSubject) != string(crl.RawIssuer) {
			continue
		}

		ours := crl.CheckSignatureFrom(ca)
		theirs := other.CheckSignatureFrom(issuer)
		if (ours == nil) != (theirs == nil) {
			t.Errorf("%s under %s: CheckSignatureFrom = %v, the library says %v", name, ca.SubjectText, ours, theirs)
		}
	}
}
