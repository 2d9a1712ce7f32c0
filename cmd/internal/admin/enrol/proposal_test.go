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

// certify returns a party with the terms of the first authority, for certificates that a
// pkitest.Profile cannot describe.
func (w *world) certify(by *pkitest.Party, template certs.Template) *pkitest.Party {
	first := w.Authorities[0]
	template.NotBefore = first.Certificate.NotBefore
	template.NotAfter = first.Certificate.NotAfter
	return &pkitest.Party{
		Identity: by.Issue(w.t, template),
		Profile:  pkitest.Profile{Name: template.CommonName, Code: template.OrganizationCode},
	}
}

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
	signer := func(by *pkitest.Party, addresses []string) *pkitest.Party {
		return w.certify(by, certs.Template{CommonName: "示例局", OrganizationCode: code, CRLAddresses: addresses})
	}

	check := func(what string, listed []string, said string) {
		t.Helper()
		if !slices.Equal(listed, usable) ||
			slices.ContainsFunc(unusable, func(address string) bool { return !strings.Contains(said, address) }) {
			t.Errorf("%s lists %q and says %s, want %q and a warning about each other address",
				what, listed, said, usable)
		}
	}

	x := signer(w.CA, mixed)
	without := signer(w.CA, unusable)
	w.seal("mixed", pkitest.Licence{Signer: x})
	w.seal("without", pkitest.Licence{Signer: without})
	_, rows := w.discover()
	r := w.rowOf(rows, x, "")
	doubted := w.rowOf(rows, without, "")
	check("discover", r.CRLAddresses, remarks(r))
	if !r.HasConsent || doubted.HasConsent || !strings.Contains(remarks(doubted), "no usable CRL address") {
		t.Errorf("consent = %v, and %v without any usable address (%s), want true and false",
			r.HasConsent, doubted.HasConsent, remarks(doubted))
	}

	doubted.HasConsent = true
	doubted.CRLAddresses = []string{"htp://crl.example/ca.crl"}
	if _, _, err := w.load(rows); err == nil {
		t.Error("an import accepts or omits an address that a person mistyped")
	}

	doubted.CRLAddresses = nil
	if _, _, err := w.load(rows); err != nil {
		t.Fatal(err)
	}

	renewed := must(w.p.TrustList.RenewAnchor(doubted.ID, signer(w.CA, mixed).Certificate.Raw, false, now()))[0]
	check("RenewAnchor", renewed.Anchor.CRLs, fmt.Sprint(renewed.Notes))

	ca := w.certify(w.CA, certs.Template{CommonName: "示例下级CA", IsCA: true, CRLAddresses: mixed})
	var chain []byte
	for _, party := range []*pkitest.Party{signer(ca, mixed), ca} {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: party.Certificate.Raw})...)
	}

	i := province.AnchorSpec{
		ID:          "x",
		Name:        "示例局",
		Authority:   code,
		AnchorGrant: province.AnchorGrant{Formats: []string{"PDF"}},
	}
	results := must(w.p.TrustList.ImportAnchor(chain, i, now()))
	check("ImportAnchor", results[0].Anchor.CRLs, fmt.Sprint(results[0].Notes))
	check("ImportAnchor, for the CA,", results[1].Anchor.CRLs, fmt.Sprint(results[1].Notes))

	var many []string
	for n := range list.MaxCRLs + 1 {
		many = append(many, fmt.Sprintf("http://crl%d.example/ca.crl", n))
	}

	cut := must(w.p.TrustList.RenewAnchor("x", signer(w.CA, many).Certificate.Raw, false, now()))[0]
	if len(cut.Anchor.CRLs) != list.MaxCRLs || !strings.Contains(fmt.Sprint(cut.Notes), many[list.MaxCRLs]) {
		t.Errorf("RenewAnchor lists %q and says %s, want a warning about the last address", cut.Anchor.CRLs, cut.Notes)
	}
}

func TestDiscoverRequiresWhatIsMissingFromACertificate(t *testing.T) {
	w := newWorld(t)
	code := w.CreditCode("11", 7)
	for _, c := range []struct {
		template   certs.Template
		name, says string
		imports    bool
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
		x := w.certify(w.CA, c.template)
		w.put(
			"sample.pdf",
			pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
				Value: ofdtest.Value{Signer: x.Identity, Time: now()},
			}).Data,
		)
		_, rows := w.discover()
		r := w.rowOf(rows, x, "")
		r.HasConsent = true
		_, _, err := w.load(rows)
		if r.Name != c.name || !strings.Contains(remarks(r), c.says) || (err == nil) != c.imports {
			t.Errorf("row of %s: name %q, remarks %q, import %v, want %q, %q and success %v",
				x.Name, r.Name, remarks(r), err, c.name, c.says, c.imports)
		}
	}
}
