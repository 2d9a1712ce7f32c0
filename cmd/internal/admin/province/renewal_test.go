package province_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Admitting a province again after five years renews both certificates. The old CA then chains to a
// root both at the founding and 14 years later.
func TestAdmittingAgainRenewsTheRootAndTheCA(t *testing.T) {
	const year = 365 * 86400
	w := newWorld(t, province.Options{}, licence)
	w.joinFederation()
	request := trusttest.Must(os.ReadFile(filepath.Join(w.province.Dir(), province.RequestFile)))
	first := w.admit().Entry.CACertificate

	for range 2 { // the second time nothing is due
		c := trusttest.Must(coordinator.Load(filepath.Join(w.dir, "national")))
		admission := trusttest.Must(c.Admit(request, coordinator.AdmissionTerms{}, protector, now+5*year))
		renewed := trusttest.Must(certs.Parse(admission.Entry.CACertificate))
		if len(c.Draft.Roots) != 2 {
			t.Fatalf("the draft has %d roots, want the old certificate and the new", len(c.Draft.Roots))
		}

		roots := []*certs.Certificate{
			trusttest.Must(certs.Parse(c.Draft.Roots[0])),
			trusttest.Must(certs.Parse(c.Draft.Roots[1])),
		}
		pool := certs.NewPool(roots, []*certs.Certificate{renewed})
		old := trusttest.Must(certs.Parse(first))
		atFounding := certs.PathOptions{InForceAt: now, FirstIsCertificateIssuer: true}
		if _, err := pool.FindPath(old, atFounding, nil); err != nil {
			t.Errorf("FindPath(the old CA, at the founding) = %v", err)
		}

		_, err := pool.FindPath(old, certs.PathOptions{
			InForceAt:                now + 14*year,
			FirstIsCertificateIssuer: true,
			AllowRenewed:             true,
		}, nil)
		if err != nil {
			t.Errorf("FindPath(the renewal of the old CA, after 14 years) = %v", err)
		}
	}
}

// A trust list is renewed only when it is due. It must become due early enough for an operator who
// publishes once a month, even with a holiday in between.
func TestPublishingMonthlySuffices(t *testing.T) {
	const day = 86400
	const longestGap = (31 + 9) * day

	d := &list.Document{List: list.List{Issued: now, NextUpdate: now + signing.DefaultLifetimeDays*day}}
	if !province.IsDueForRenewal(d, d.NextUpdate-longestGap) {
		t.Error("IsDueForRenewal(40 days before the expiry) = false, want true")
	}
}
