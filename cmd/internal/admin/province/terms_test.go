package province_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A published anchor's grant can be changed and reverted, but never so that operator-signed
// statuses are lost.
func TestAnchorTerms(t *testing.T) {
	w := newWorld(t, province.Options{}, licence, "other")
	w.joinFederation()
	raw, _ := w.newIssuerRequest("police")
	_, err := w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{Types: []string{licence}, StatusSigner: list.SignerOperator},
		protector,
		now,
	)
	if err != nil {
		t.Fatal(err)
	}

	w.publishTrustList(now)
	_, changes, err := w.province.TrustList.ChangeAnchorTerms("police", province.AnchorTermsChange{
		AddTypes:  []string{"other"},
		DropTypes: []string{licence},
	}, now+1)
	if err != nil {
		t.Fatalf("ChangeAnchorTerms(): %v", err)
	}

	if len(changes) != 2 {
		t.Errorf("ChangeAnchorTerms(): len(changes) = %v, want 2", len(changes))
	}

	if !slices.ContainsFunc(trusttest.English(changes), func(s string) bool {
		return strings.Contains(s, "− type "+licence+": such credentials that it has already issued")
	}) {
		t.Errorf("ChangeAnchorTerms(): changes = %q, want a warning about issued credentials", changes)
	}

	_, _, err = w.province.TrustList.ChangeAnchorTerms("police",
		province.AnchorTermsChange{StatusSigner: list.SignerSelf}, now+1)
	if refusalCode(err) != trust.WrongSuccession {
		t.Errorf("ChangeAnchorTerms(signer self) = %v, want %s", err, trust.WrongSuccession)
	}

	if err := w.province.TrustList.DiscardAnchorChanges("police", now+1); err != nil {
		t.Fatal(err)
	}

	preview, err := w.province.TrustList.Preview(now+1, signing.DefaultLifetimeDays)
	if err != nil || len(preview.Changes) != 0 {
		t.Errorf("Preview after all was taken back: %v, %v, want no changes", preview, err)
	}

	_, err = w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now+1, signing.DefaultLifetimeDays)
	if err != nil {
		t.Fatal(err)
	}

	_, _, err = w.province.TrustList.ChangeAnchorTerms("police", province.AnchorTermsChange{Name: "x"}, now+1)
	if err != nil || w.province.TrustList.MatchesDraft(w.province.TrustList.NewestSignedList()) {
		t.Errorf("ChangeAnchorTerms while a list is being signed = %v, want a draft that differs from that list", err)
	}
}

// The preview warns of each authority whose name starts with another province's name.
func TestBorrowedNames(t *testing.T) {
	w := newWorld(t, province.Options{}, licence)
	w.joinFederation()
	raw, _ := w.newIssuerRequest("police")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	w.province.NationalList.Provinces = append(w.province.NationalList.Provinces, national.Province{
		Code:   "330000",
		NameZH: "浙江省",
	})
	for _, test := range []struct {
		name string
		want int
	}{{"公安局", 0}, {"上海市公安局", 0}, {"浙江省公安厅", 1}} {
		name := test.name
		want := test.want
		_, _, err := w.province.TrustList.ChangeAnchorTerms("police", province.AnchorTermsChange{Name: name}, now)
		if err != nil {
			t.Fatal(err)
		}

		preview, err := w.province.TrustList.Preview(now, signing.DefaultLifetimeDays)
		if err != nil {
			t.Fatal(err)
		}

		got := trusttest.English(preview.Warnings)
		if len(got) != want ||
			(want > 0 && !strings.Contains(got[0], "police is named 浙江省公安厅, which suggests 浙江省 (330000)")) {
			t.Errorf("Preview() with an authority named %s has borrowed names %q, want %d", name, got, want)
		}
	}
}
