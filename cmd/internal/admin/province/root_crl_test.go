package province_test

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A root's revocation of a CA must reach the nodes in one of two ways: in the national list, or from
// the address in the CA's certificate.
func TestRootCRLIsFetchedUnlessTheNationalListHasIt(t *testing.T) {
	root := trusttest.NewWorld(trusttest.Config{Time: now}).Root
	addresses := []string{"http://crl.example/root.crl"}
	caTemplate := certs.Template{CommonName: "示例CA", IsCA: true, CRLAddresses: addresses}
	ca := root.Certify(caTemplate, trusttest.NewKey().Public())

	w := newWorld(t, province.Options{})
	w.changeNationalList(false, root.Certificate)
	if got := w.province.TrustList.UsableCRLAddresses(ca); !slices.Equal(got, addresses) {
		t.Errorf("without the root's CRL, UsableCRLAddresses() = %q, want %q", got, addresses)
	}

	template := certs.CRLTemplate{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now + trusttest.Day}
	emptyCRL := trusttest.Must(certs.ParseCRL(trusttest.Must(certs.MakeCRL(template, root.Certificate, root.Key))))
	trusttest.Must(w.coordinator.ImportCRL(emptyCRL, now))
	w.joinFederation()
	if got := w.province.TrustList.UsableCRLAddresses(ca); len(got) != 0 {
		t.Errorf("with the root's CRL, UsableCRLAddresses() = %q, want none", got)
	}
}

func TestRootCRLIsFetchedIfTheNationalListHasADifferentOne(t *testing.T) {
	root := trusttest.NewWorld(trusttest.Config{Time: now}).Root
	namesake := trusttest.NewWorld(trusttest.Config{Time: now}).Root
	if root.Certificate.Subject() != namesake.Certificate.Subject() {
		t.Fatal("the two roots have different names")
	}

	addresses := []string{"http://crl.example/root.crl"}
	caTemplate := certs.Template{CommonName: "示例CA", IsCA: true, CRLAddresses: addresses}
	ca := root.Certify(caTemplate, trusttest.NewKey().Public())

	whole := certs.CRLTemplate{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now + trusttest.Day}
	partition := whole
	partition.ExtraExtensions = []pkix.Extension{{
		Id:       asn1.ObjectIdentifier{2, 5, 29, 28}, // issuingDistributionPoint
		Critical: true,
		Value:    []byte("\x30\x14\xa0\x12\xa0\x10\x86\x0ehttp://a/2.crl"),
	}}

	for name, crl := range map[string][]byte{
		"a different key with the root's name": namesake.SignCRL(whole),
		"a different partition":                root.SignCRL(partition),
	} {
		w := newWorld(t, province.Options{})
		w.changeNationalList(false, root.Certificate, namesake.Certificate)
		trusttest.Must(w.coordinator.ImportCRL(trusttest.Must(certs.ParseCRL(crl)), now))
		w.joinFederation()
		if got := w.province.TrustList.UsableCRLAddresses(ca); !slices.Equal(got, addresses) {
			t.Errorf("with the CRL of %s, UsableCRLAddresses() = %q, want %q", name, got, addresses)
		}
	}
}
