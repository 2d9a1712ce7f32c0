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

func (w *world) chainPEM(x *pkitest.Party) []byte {
	return slices.Concat(must(os.ReadFile(w.CA.CertificateFile)), must(os.ReadFile(x.CertificateFile)))
}

// A certificate that does not fit the anchor's authority or role is imported only with Force, and
// then with a warning.
func TestCertificatesThatDoNotFit(t *testing.T) {
	w := newWorld(t)
	own := w.Authorities[0].Code
	other := w.Authorities[1].Code
	for name, c := range map[string]struct {
		pkitest.Profile
		role    list.Role
		wantErr string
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
		file := w.chainPEM(w.Issue(c.Profile))
		spec := province.AnchorSpec{ID: "x", Name: "示例", Authority: own}
		spec.Roles = []list.Role{c.role}
		w.province.TrustList.SetGrantDefaults(&spec.AnchorGrant, own, false, nil)
		spec.Types = []string{pkitest.DefaultType}
		spec.Formats = []string{"OFD"}
		_, err := w.province.TrustList.ImportAnchor(file, spec, now())
		if err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("ImportAnchor(%s): got %v, want an error with %q", name, err, c.wantErr)
		}

		if len(w.province.TrustList.Draft.Anchors) > 0 {
			t.Errorf("ImportAnchor(%s): the draft has %d anchors, want none", name, len(w.province.TrustList.Draft.Anchors))
		}

		spec.Force = true
		results, err := w.province.TrustList.ImportAnchor(file, spec, now())
		if err != nil {
			t.Fatalf("ImportAnchor(%s, forced): %v", name, err)
		}

		if len(results) != 2 {
			t.Fatalf("ImportAnchor(%s, forced): len(results) = %v, want 2", name, len(results))
		}

		if len(results[0].Warnings) == 0 {
			t.Errorf("ImportAnchor(%s, forced): results[0].Warnings is empty", name)
		}

		if !results[1].Anchor.HasRole(list.RoleCA) {
			t.Errorf("ImportAnchor(%s, forced): the second anchor has the roles %v, want CA",
				name, results[1].Anchor.Roles)
		}

		if err := w.province.TrustList.DiscardAnchorChanges("", now()); err != nil {
			t.Fatal(err)
		}
	}
}

// A renewal adds an anchor with the old terms and the new certificate's CRL address. It refuses the
// same certificate, somebody else's certificate and a compromised key.
func TestRenewAnchor(t *testing.T) {
	w := newWorld(t)
	code := w.CreditCode("11", 7)
	expiring := w.Issue(pkitest.Profile{Name: "示例", Code: code, NotAfter: time.Now().AddDate(0, 0, 5)})
	w.writeLicence("ending", pkitest.Licence{Signer: expiring})
	_, rows := w.discover()
	_, _, err := w.importViaSheet(rows)
	id := w.findRow(must(rows, err), expiring).ID
	findAnchor := func(id string) province.AnchorSummary {
		all := must(w.province.TrustList.AnchorSummaries(now()))
		return all[slices.IndexFunc(all, func(a province.AnchorSummary) bool { return a.ID == id })]
	}
	if !findAnchor(id).NeedsRenewal {
		t.Error("a certificate with five days left needs no renewal")
	}

	for name, x := range map[string]*pkitest.Party{
		"the same":            expiring,
		"another authority's": w.Authorities[0],
		"a stranger's":        w.SealMaker,
	} {
		if _, err := w.province.TrustList.RenewAnchor(id, w.chainPEM(x), withoutForce, now()); err == nil {
			t.Errorf("RenewAnchor(%s certificate) succeeds", name)
		}
	}

	next := w.Issue(pkitest.Profile{Name: "示例", Code: code, NotBefore: time.Now(), Partition: 1})
	results := must(w.province.TrustList.RenewAnchor(id, w.chainPEM(next), withoutForce, now()+60))
	old := findAnchor(id)
	renewed := findAnchor(results[0].Anchor.ID)
	if old.NeedsRenewal {
		t.Error("old.NeedsRenewal = true, want false")
	}

	if old.Status != list.Granted {
		t.Errorf("old.Status = %v, want %v", old.Status, list.Granted)
	}

	if renewed.Coverage != old.Coverage {
		t.Errorf("renewed.Coverage = %v, want %v", renewed.Coverage, old.Coverage)
	}

	if renewed.Signer != old.Signer {
		t.Errorf("renewed.Signer = %v, want %v", renewed.Signer, old.Signer)
	}

	if !slices.Equal(renewed.Types, old.Types) {
		t.Errorf("renewed.Types = %v, want %v", renewed.Types, old.Types)
	}

	if !slices.Equal(renewed.CRLs, []string{w.DistributionPoint(1)}) {
		t.Errorf("renewed.CRLs = %v, want %v", renewed.CRLs, []string{w.DistributionPoint(1)})
	}

	if renewed.Since != next.Certificate.NotBefore {
		t.Errorf("renewed.Since = %v, want %v", renewed.Since, next.Certificate.NotBefore)
	}

	again := must(w.province.TrustList.RenewAnchor(id, w.chainPEM(next), withoutForce, now()))
	if again[0].ChangesDraft() {
		t.Error("a second RenewAnchor changes the draft")
	}

	must(
		w.province.TrustList.ChangeAnchorStatus(
			id,
			province.AnchorStatusChange{Status: list.Withdrawn, CompromisedSince: now()},
			now(),
		),
	)
	stolen := w.Issue(pkitest.Profile{Name: "示例", Code: code, KeyOf: expiring})
	_, err = w.province.TrustList.RenewAnchor(renewed.ID, w.chainPEM(stolen), withoutForce, now())
	if err == nil || !strings.Contains(err.Error(), "compromised") {
		t.Errorf("RenewAnchor(a compromised key) = %v, want a refusal", err)
	}
}

// The two authorities' certificates are in the CRL partitions 0 and 1. OpenSSL's CRL for partition
// 1 revokes the second certificate, and does not cover the first.
func TestOpenSSLIssuesACRL(t *testing.T) {
	w := newWorld(t)
	crl, err := certs.ParseCRL(w.CRL(1, w.Authorities[1]))
	if err != nil {
		t.Fatalf("ParseCRL(): %v", err)
	}

	if crl.EntryCount != 1 {
		t.Errorf("ParseCRL(): crl.EntryCount = %v, want 1", crl.EntryCount)
	}

	if !crl.Scope.Covers(w.Authorities[1].Certificate, w.Authorities[1].Certificate.CRLPoints()) {
		t.Errorf("ParseCRL(): scope %+v does not cover its own partition", crl.Scope)
	}

	if crl.Scope.Covers(w.Authorities[0].Certificate, w.Authorities[0].Certificate.CRLPoints()) {
		t.Errorf("ParseCRL(): scope %+v covers the other partition", crl.Scope)
	}
}

// A licence is valid only if its authority has listed it. That starts with the import, also for
// identity cards and for an authority without a connector.
func TestPositiveCoverageOfNewAuthorities(t *testing.T) {
	w := newWorld(t)
	police := w.Issue(pkitest.Profile{Name: "示例", Code: w.CreditCode("11", 7)})
	w.writeLicence("card", pkitest.Licence{Signer: police, Type: "11100000000013127D001"})
	_, rows := w.discover()
	first, second := w.Authorities[0], w.Authorities[1]
	w.findRow(rows, police).HasConsent = true

	// The operator knows that the second authority has no connector.
	w.findRow(rows, second).HeartbeatInterval = 0
	startsAt := now()
	if _, _, err := w.importViaSheet(rows); err != nil {
		t.Fatal(err)
	}

	positiveSince := func(code string) trust.Time {
		return list.PositiveSince(w.province.TrustList.Draft.Anchors, code)
	}
	for _, code := range []string{first.Code, second.Code, police.Code} {
		if since := positiveSince(code); since < startsAt || since > now() {
			t.Errorf("positive coverage of %s starts at %s, want at once", code, since)
		}
	}

	// A new certificate takes the authority's start.
	since := positiveSince(first.Code)
	next := w.Issue(pkitest.Profile{Name: first.Name, Code: first.Code})
	w.writeLicence("next", pkitest.Licence{Signer: next})
	_, rows = w.discover()
	w.findRow(rows, next).HasConsent = true
	if _, _, err := w.importViaSheet(rows); err != nil {
		t.Fatal(err)
	}

	var starts []trust.Time
	for _, a := range w.province.TrustList.Draft.Anchors {
		if a.Authority == first.Code {
			starts = append(starts, a.StatusCoverage.PositiveSince)
		}
	}

	if !slices.Equal(starts, []trust.Time{since, since}) {
		t.Errorf("the authority's anchors have positive coverage from %v, want %s for both", starts, since)
	}
}
