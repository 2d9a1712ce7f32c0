//go:build integration

package enrol_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func (w *world) chain(x *pkitest.Party) []byte {
	return slices.Concat(must(os.ReadFile(w.CA.CertificateFile)), must(os.ReadFile(x.CertificateFile)))
}

func TestCertificatesThatDoNotFit(t *testing.T) {
	w := newWorld(t)
	own := w.Authorities[0].Code
	other := w.Authorities[1].Code
	for name, c := range map[string]struct {
		pkitest.Profile
		role list.Role
		says string
	}{
		"another authority": {pkitest.Profile{Code: other}, list.RoleIssuer, "names the authority " + other},
		"its organization code": {
			pkitest.Profile{Code: other[8:16] + "-" + other[16:17]},
			list.RoleIssuer,
			"names the authority " + other[8:17],
		},
		"in the older extension": {
			pkitest.Profile{Extensions: []string{"1.2.86.11.7.3=ASN1:UTF8String:" + other}},
			list.RoleIssuer,
			"names the authority",
		},
		"in the name": {
			pkitest.Profile{Name: "041@" + other + "@示例"},
			list.RoleIssuer,
			"names the authority",
		},
		"a key for encryption": {
			pkitest.Profile{Extensions: []string{"keyUsage=keyEncipherment"}},
			list.RoleIssuer,
			"key usage",
		},
		"a CA as a signer": {
			pkitest.Profile{Extensions: pkitest.CAExtensions},
			list.RoleIssuer,
			"it is a CA certificate",
		},
		"a stamper with another usage": {
			pkitest.Profile{Extensions: []string{"extendedKeyUsage=emailProtection"}},
			list.RoleTimestamp,
			"extended key usage",
		},
	} {
		c.Name += "示例"
		file := w.chain(w.Issue(c.Profile))
		i := province.AnchorSpec{ID: "x", Name: "示例", Authority: own}
		i.Roles = []list.Role{c.role}
		i.Types = []string{pkitest.DefaultType}
		i.Formats = []string{"OFD"}
		_, err := w.p.TrustList.ImportAnchor(file, i, now())
		if err == nil || !strings.Contains(err.Error(), c.says) || len(w.p.TrustList.Draft.Anchors) > 0 {
			t.Errorf("ImportAnchor(%s) = %v, want an error with %q and no change", name, err, c.says)
		}

		i.Force = true
		results, err := w.p.TrustList.ImportAnchor(file, i, now())
		if err != nil || len(results) != 2 || len(results[0].Warnings) == 0 || !results[1].Anchor.HasRole(list.RoleCA) {
			t.Errorf("ImportAnchor(%s, forced) = %v, want a warning, and the CA as a second anchor", name, err)
		}

		if err := w.p.TrustList.DiscardAnchorChanges("", now()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRenew(t *testing.T) {
	w := newWorld(t)
	code := w.CreditCode("11", 7)
	ending := w.Issue(pkitest.Profile{Name: "示例", Code: code, NotAfter: time.Now().AddDate(0, 0, 5)})
	w.seal("ending", pkitest.Licence{Signer: ending})
	_, rows := w.discover()
	_, _, err := w.load(rows)
	id := w.rowOf(must(rows, err), ending, "").ID
	find := func(id string) province.AnchorSummary {
		all := must(w.p.TrustList.AnchorSummaries(now()))
		return all[slices.IndexFunc(all, func(a province.AnchorSummary) bool { return a.ID == id })]
	}
	if !find(id).NeedsRenewal {
		t.Error("a certificate with five days left needs no renewal")
	}

	for name, x := range map[string]*pkitest.Party{
		"the same":            ending,
		"another authority's": w.Authorities[0],
		"a stranger's":        w.SealMaker,
	} {
		if _, err := w.p.TrustList.RenewAnchor(id, w.chain(x), false, now()); err == nil {
			t.Errorf("RenewAnchor(%s certificate) succeeds", name)
		}
	}

	next := w.Issue(pkitest.Profile{Name: "示例", Code: code, NotBefore: time.Now(), Partition: 1})
	results := must(w.p.TrustList.RenewAnchor(id, w.chain(next), false, now()+60))
	old := find(id)
	renewed := find(results[0].Anchor.ID)
	if old.NeedsRenewal ||
		old.Status != list.Granted ||
		renewed.Coverage != old.Coverage ||
		renewed.Signer != old.Signer ||
		!slices.Equal(renewed.Types, old.Types) ||
		!slices.Equal(renewed.CRLs, []string{w.DistributionPoint(1)}) ||
		renewed.Since != next.Certificate.NotBefore {
		t.Errorf("RenewAnchor = %+v after %+v, want the same terms with the new certificate's start and partition",
			renewed, old)
	}

	if again := must(w.p.TrustList.RenewAnchor(id, w.chain(next), false, now())); again[0].ChangesDraft() {
		t.Error("a second RenewAnchor changes the draft")
	}

	must(
		w.p.TrustList.ChangeAnchorStatus(
			id,
			province.AnchorStatusChange{Status: list.Withdrawn, CompromisedSince: now()},
			now(),
		),
	)
	stolen := w.Issue(pkitest.Profile{Name: "示例", Code: code, KeyOf: ending})
	_, err = w.p.TrustList.RenewAnchor(renewed.ID, w.chain(stolen), false, now())
	if err == nil || !strings.Contains(err.Error(), "compromised") {
		t.Errorf("RenewAnchor(a compromised key) = %v, want a refusal", err)
	}
}

func TestOpenSSLIssuesACRL(t *testing.T) {
	w := newWorld(t)
	crl, err := certs.ParseCRL(w.CRL(1, w.Authorities[1]))
	if err != nil ||
		crl.EntryCount != 1 ||
		!crl.Scope.Covers(w.Authorities[1].Certificate, w.Authorities[1].Certificate.CRLPoints()) ||
		crl.Scope.Covers(w.Authorities[0].Certificate, w.Authorities[0].Certificate.CRLPoints()) {
		t.Errorf("CRL = %+v, %v, want one entry, and only its partition covered", crl, err)
	}
}

func TestPositiveCoverageOfNewAuthorities(t *testing.T) {
	w := newWorld(t)
	police := w.Issue(pkitest.Profile{Name: "示例", Code: w.CreditCode("11", 7)})
	w.seal("card", pkitest.Licence{Signer: police, Type: "11100000000013127D001"})
	_, rows := w.discover()
	first, second := w.Authorities[0], w.Authorities[1]
	if !w.rowOf(rows, first, "").PositiveCoverage || w.rowOf(rows, police, "").PositiveCoverage {
		t.Fatal("positive coverage is not proposed for licences, or is proposed for identity cards")
	}

	// The operator knows that the second authority has no connector.
	w.rowOf(rows, second, "").HeartbeatInterval = 0
	startsAt := now()
	if _, _, err := w.load(rows); err != nil {
		t.Fatal(err)
	}

	positiveSince := func(code string) trust.Time { return list.PositiveSince(w.p.TrustList.Draft.Anchors, code) }
	since := positiveSince(first.Code)
	if since > now() {
		t.Errorf("positive coverage starts at %s, want at once", since)
	}

	if since < startsAt || !positiveSince(second.Code).IsZero() {
		t.Fatalf("positiveSince = %s and %s, want %s and zero", since, positiveSince(second.Code), startsAt)
	}

	// A new certificate inherits the authority's setting, whatever its row says.
	next := w.Issue(pkitest.Profile{Name: first.Name, Code: first.Code})
	w.seal("next", pkitest.Licence{Signer: next})
	_, rows = w.discover()
	w.rowOf(rows, next, "").PositiveCoverage = false
	w.rowOf(rows, next, "").HasConsent = true
	if _, _, err := w.load(rows); err != nil {
		t.Fatal(err)
	}

	var starts []trust.Time
	for _, a := range w.p.TrustList.Draft.Anchors {
		if a.Authority == first.Code {
			starts = append(starts, a.StatusCoverage.PositiveSince)
		}
	}

	if !slices.Equal(starts, []trust.Time{since, since}) {
		t.Errorf("the authority's anchors have positive coverage from %v, want %s for both", starts, since)
	}
}
