package province_test

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func TestAnEarlyGrantGetsACertificateInForce(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	request, _ := w.newIssuerRequest("police")
	since := now.Add(-8 * 365 * 24 * time.Hour)
	a, err := w.province.TrustList.AddAnchor(
		request,
		province.AnchorGrant{Types: []string{licence}, GrantedSince: since},
		protector,
		now,
	)
	if err != nil {
		t.Fatal(err)
	}

	c, err := certs.Parse(a.Certificate)
	if err != nil {
		t.Fatal(err)
	}

	if !c.InForce(since) || !c.InForce(now.Add(4*365*24*time.Hour)) {
		t.Errorf("the certificate is valid from %s to %s, want from the grant until years from now",
			c.NotBefore, c.NotAfter)
	}
}
