//go:build integration

package enrol_test

import (
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// issueCertificate returns a party with the terms of the first authority, for certificates that a
// pkitest.Profile cannot describe.
func (w *world) issueCertificate(by *pkitest.Party, template certs.Template) *pkitest.Party {
	first := w.Authorities[0]
	template.NotBefore = first.Certificate.NotBefore
	template.NotAfter = first.Certificate.NotAfter
	return &pkitest.Party{
		Identity: by.Issue(w.t, template),
		Profile:  pkitest.Profile{Name: template.CommonName, Code: template.OrganizationCode},
	}
}

// Discovery, renewal and import copy only usable CRL addresses from a certificate, up to a limit,
// and warn of the others. An address that a person mistypes is an error.
func TestUnusableCRLAddressesAreOmitted(t *testing.T) {
	w := newWorld(t)
	code := w.CreditCode("11", 7)
	usable := []string{"http://crl.example/ca.crl", "ldap://ldap.example/CN=crl1,O=%22Example%20Co.,%20Ltd.%22,C=CN"}
	unusable := []string{
		"ldap:///CN=CA,DC=example?certificateRevocationList",
		"ldaps://ldap.example/c=cn",
		"ftp://ftp.example/ca.crl",
		"file://server/ca.crl",
		"http://a_b.example/ca.crl",
	}
	mixed := slices.Concat(unusable, usable)
	newSigner := func(by *pkitest.Party, addresses []string) *pkitest.Party {
		template := certs.Template{CommonName: "示例局", OrganizationCode: code, CRLAddresses: addresses}
		return w.issueCertificate(by, template)
	}

	assertListsOnlyUsable := func(what string, listed []string, warnings string) {
		t.Helper()
		if !slices.Equal(listed, usable) ||
			slices.ContainsFunc(unusable, func(address string) bool { return !strings.Contains(warnings, address) }) {
			t.Errorf("%s lists %q and says %s, want %q and a warning about each other address",
				what, listed, warnings, usable)
		}
	}

	party := newSigner(w.CA, mixed)
	without := newSigner(w.CA, unusable)
	w.writeLicence("mixed", pkitest.Licence{Signer: party})
	w.writeLicence("without", pkitest.Licence{Signer: without})
	_, rows := w.discover()
	r := w.findRow(rows, party)
	unusableRow := w.findRow(rows, without)
	assertListsOnlyUsable("the proposal", r.CRLAddresses, remarks(r))
	if !r.HasConsent {
		t.Error("the row with usable addresses has no consent")
	}

	if unusableRow.HasConsent {
		t.Error("the row without a usable address has consent")
	}

	if !strings.Contains(remarks(unusableRow), "no usable CRL address") {
		t.Errorf("remarks = %q, want a warning that no address is usable", remarks(unusableRow))
	}

	unusableRow.HasConsent = true
	unusableRow.CRLAddresses = []string{"htp://crl.example/ca.crl"}
	if _, _, err := w.importViaSheet(rows); err == nil {
		t.Error("an import accepts or omits an address that a person mistyped")
	}

	unusableRow.CRLAddresses = nil
	if _, _, err := w.importViaSheet(rows); err != nil {
		t.Fatal(err)
	}

	renewal := newSigner(w.CA, mixed).Certificate.Raw
	renewed := must(w.province.TrustList.RenewAnchor(unusableRow.ID, renewal, withoutForce, now()))[0]
	assertListsOnlyUsable("RenewAnchor", renewed.Anchor.CRLs, fmt.Sprint(renewed.Notes))

	ca := w.issueCertificate(w.CA, certs.Template{CommonName: "示例下级CA", IsCA: true, CRLAddresses: mixed})
	var chain []byte
	for _, party := range []*pkitest.Party{newSigner(ca, mixed), ca} {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: party.Certificate.Raw})...)
	}

	spec := province.AnchorSpec{
		ID:          "x",
		Name:        "示例局",
		Authority:   code,
		AnchorGrant: province.AnchorGrant{Formats: []string{"PDF"}, StatusSigner: list.SignerOperator},
	}
	results := must(w.province.TrustList.ImportAnchor(chain, spec, now()))
	assertListsOnlyUsable("ImportAnchor", results[0].Anchor.CRLs, fmt.Sprint(results[0].Notes))
	assertListsOnlyUsable("ImportAnchor, for the CA,", results[1].Anchor.CRLs, fmt.Sprint(results[1].Notes))

	var many []string
	for n := range list.MaxCRLs + 1 {
		many = append(many, fmt.Sprintf("http://crl%d.example/ca.crl", n))
	}

	withTooMany := newSigner(w.CA, many).Certificate.Raw
	truncated := must(w.province.TrustList.RenewAnchor("x", withTooMany, withoutForce, now()))[0]
	if len(truncated.Anchor.CRLs) != list.MaxCRLs {
		t.Errorf("RenewAnchor(): len(truncated.Anchor.CRLs) = %v, want %v", len(truncated.Anchor.CRLs), list.MaxCRLs)
	}

	if !strings.Contains(fmt.Sprint(truncated.Notes), many[list.MaxCRLs]) {
		t.Errorf("RenewAnchor(): Notes = %s, want a warning about the last address", truncated.Notes)
	}
}

// A row cannot be imported, even with consent, if its certificate yields no name or no authority
// code.
func TestDiscoverRequiresWhatIsMissingFromACertificate(t *testing.T) {
	w := newWorld(t)
	code := w.CreditCode("11", 7)
	for _, c := range []struct {
		template         certs.Template
		name, wantRemark string
		wantImported     bool
	}{
		{
			certs.Template{CommonName: "CN", Organization: code + "示例专利局"},
			"示例专利局",
			"only in the certificate's name",
			true,
		},
		{certs.Template{CommonName: "110000ZJ000001", OrganizationCode: code}, "", "`name` is empty", false},
		{certs.Template{CommonName: "示例中心"}, "示例中心", "`authority` is empty", false},
	} {
		party := w.issueCertificate(w.CA, c.template)
		w.writeSample(
			"sample.pdf",
			pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
				Value: ofdtest.Value{Signer: party.Identity, Time: now()},
			}).Data,
		)
		_, rows := w.discover()
		r := w.findRow(rows, party)
		r.HasConsent = true
		_, _, err := w.importViaSheet(rows)
		if r.Name != c.name {
			t.Errorf("row of %s: Name = %v, want %v", party.Name, r.Name, c.name)
		}

		if !strings.Contains(remarks(r), c.wantRemark) {
			t.Errorf("row of %s: remarks(r) = %q, want it to contain %q", party.Name, remarks(r), c.wantRemark)
		}

		if (err == nil) != c.wantImported {
			t.Errorf("row of %s: import = %v, want success: %t", party.Name, err, c.wantImported)
		}
	}
}
