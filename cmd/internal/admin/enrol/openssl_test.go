//go:build integration

package enrol_test

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// newWorld returns a world whose PKI comes from OpenSSL. Its samples are the CA and one licence of each
// of two authorities.
func newWorld(t *testing.T) *world {
	tier.RequireTool(t, "openssl")
	w := &world{
		t:       t,
		samples: t.TempDir(),
		PKI: pkitest.New(
			t,
			t.TempDir(),
			pkitest.Options{AuthorityCount: 2, CRLPartitionCount: 2, LDAPAddress: "ldap://ca.example"},
		),
	}
	w.province = newAdmittedProvince(t, w.Root.Certificate)
	w.WriteLicences(w.samples, 1)
	w.writeSample("ca.cer", w.CA.Certificate.Raw)
	return w
}

func (w *world) writeLicence(name string, l pkitest.Licence) {
	w.writeSample(name+".ofd", w.Seal(l).Zip(w.t))
}

// findRowOfAuthority returns the row of a party whose authority is code, or any if code is "".
func (w *world) findRowOfAuthority(rows []*enrol.Row, x *pkitest.Party, code string) *enrol.Row {
	w.t.Helper()
	for _, r := range rows {
		if r.Certificate.Digest() == x.Certificate.Digest() && (code == "" || r.Authority == code) {
			return r
		}
	}

	w.t.Fatalf("no row for %s %s", x.Name, code)
	return nil
}

func (w *world) findRow(rows []*enrol.Row, x *pkitest.Party) *enrol.Row {
	w.t.Helper()
	return w.findRowOfAuthority(rows, x, "")
}

// After an authority is withdrawn, discovery finds a sample with another of its certificates. That
// row must not be marked for import.
func TestSecondSealDoesNotReviveWithdrawnAuthority(t *testing.T) {
	w := newWorld(t)
	_, rows := w.discover()
	if _, _, err := w.importViaSheet(rows); err != nil {
		t.Fatal(err)
	}

	code := w.Authorities[0].Code
	must(w.province.TrustList.ChangeAuthorityStatus(code, province.AnchorStatusChange{Status: list.Withdrawn}, now()))
	second := w.Issue(pkitest.Profile{Name: "审批专用章", Code: code})
	w.writeLicence("second", pkitest.Licence{Signer: second})
	_, rows = w.discover()
	assertEqual(t, "consent", w.findRow(rows, second).HasConsent, false)
}
