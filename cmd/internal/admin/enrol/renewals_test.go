package enrol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestInactiveSiblingAndRenewal(t *testing.T) {
	withdrawal := province.AnchorStatusChange{Status: list.Withdrawn}
	theft := province.AnchorStatusChange{Status: list.Withdrawn, CompromisedSince: daysFromNow(-1)}
	for name, test := range map[string]struct {
		siblingName string
		change      province.AnchorStatusChange
		wantConsent bool
	}{
		"withdrawn":          {"分局", withdrawal, true},
		"withdrawn namesake": {"示例局", withdrawal, false},
		"stolen":             {"分局", theft, false},
		"suspended":          {"分局", province.AnchorStatusChange{Status: list.Suspended}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			template := w.renewalTemplate()
			template.CommonName = test.siblingName
			template.NotBefore = daysFromNow(-400)
			w.listIssuer("sibling", bureauCode, w.ca.Issue(t, template))
			must(w.province.TrustList.ChangeAnchorStatus("sibling", test.change, now()))
			oldList := must(w.province.TrustList.DraftList(now()))

			w.addSampleSignedBy(w.recertifySameKey(w.bureau, w.renewalTemplate()))
			_, rows := w.discover()
			assertEqual(t, "imported with the proposed consent", len(w.importRows(rows)) == 1, test.wantConsent)
			if test.wantConsent {
				assertContains(t, w.summarizeChangesSince(oldList)[0], "Renewals on unchanged terms: 1")
			}
		})
	}
}

func TestRenamedSealKeepsItsGrants(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	template := w.renewalTemplate()
	template.CommonName = "示例委员会"
	w.addSampleSignedBy(w.ca.Issue(t, template))

	_, rows := w.discover()
	assertEqual(t, "consent", rows[0].HasConsent, false)
	assertContains(t, remarks(rows[0]), "may replace the expiring anchor bureau")

	rows[0].HasConsent = true
	added := w.importRows(rows)[0]
	assertEqual(t, "formats", added.Formats, []string{"OFD", "PDF"})
	assertEqual(t, "record", added.RenewedID(), "bureau")
}

func TestListedAnchorIsRecordedAsRenewal(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	next := w.ca.Issue(t, w.renewalTemplate())
	w.listIssuer("next", bureauCode, next)
	result := must(w.province.TrustList.RenewAnchor("bureau", next.Certificate.Raw, withoutForce, now()))[0]
	assertEqual(t, "anchor", result.Anchor.ID, "next")

	w.changeStatus("next", list.Suspended)
	suspended := w.province.TrustList.Draft.AnchorsOf(bureauCode)[1]
	assertEqual(t, "record after a suspension", suspended.RenewedID(), "bureau")

	other := w.ca.Issue(t, w.renewalTemplate())
	w.listIssuer("other", bureauCode, other)
	w.changeStatus("other", list.Suspended)
	_, err := w.province.TrustList.RenewAnchor("bureau", other.Certificate.Raw, withoutForce, now())
	assertContains(t, fmt.Sprint(err), "its status has changed")
}

func TestDiscoverAdvisesWithdrawalOfStolenKey(t *testing.T) {
	for name, test := range map[string]struct {
		reporter                          string
		hasNoReason, isForged, wantAdvice bool
	}{
		"stolen":                    {reporter: statuslog.CRLAuthority, wantAdvice: true},
		"reported by its authority": {reporter: bureauCode, wantAdvice: true},
		"reported by a stranger":    {reporter: "stranger"},
		"no reason":                 {reporter: statuslog.CRLAuthority, hasNoReason: true},
		"forged certificate":        {reporter: statuslog.CRLAuthority, isForged: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			der := w.recertifySameKey(w.bureau, w.renewalTemplate()).Certificate.Raw
			if test.isForged {
				der[len(der)-1] ^= 1
			}

			cert := must(certs.Parse(der))
			w.writeSample("renewal.cer", der)
			w.reports.Certificates = []api.SignerReport{{
				Subject:       statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER),
				Authority:     test.reporter,
				Status:        statuslog.StatusRevoked,
				WithoutReason: test.hasNoReason,
			}}

			_, rows := w.discover()
			hasAdvice := strings.Contains(remarks(rows[0]), "change bureau --withdraw --compromised-since")
			assertEqual(t, "advice", hasAdvice, test.wantAdvice)
			assertEqual(t, "consent", rows[0].HasConsent, false)
		})
	}
}
