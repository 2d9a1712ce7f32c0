package list_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Each case lists certificates of one authority. An expiring certificate gets a warning unless
// another one looks like its renewal, and a seal that expired long ago gets none. want has the
// certificates that are still warned about.
func TestExpiryWarningsInferSuccessors(t *testing.T) {
	const now trust.Time = 1_800_000_000
	type certificate struct {
		name              string
		key               *sm2sig.PrivateKey
		firstDay, lastDay trust.Time // relative to now
	}

	keyA, keyB, keyC, keyD := trusttest.NewKey(), trusttest.NewKey(), trusttest.NewKey(), trusttest.NewKey()
	expiring := certificate{"Bureau", keyA, -300, 30}
	namesake := certificate{"Bureau", keyB, -300, 30}
	renewed := certificate{"Bureau", keyC, -1, 365}
	longExpired := certificate{"Bureau", keyA, -300, -40}
	for name, test := range map[string]struct {
		certificates []certificate
		renews       map[int]string // the records, by index into certificates
		anchorName   string
		role         list.Role
		caLastDay    trust.Time
		want         []string // indexes into certificates
	}{
		"same key": {certificates: []certificate{expiring, {"Office", keyA, -200, 365}}},
		"new key":  {certificates: []certificate{expiring, renewed}},
		"renamed":  {certificates: []certificate{expiring, {"Office", keyB, -1, 365}}, anchorName: "Office"},
		"unrelated new seal": {
			certificates: []certificate{expiring, {"Office", keyB, -1, 365}},
			want:         []string{"0"},
		},
		"second seal of the same name": {
			certificates: []certificate{expiring, {"Bureau", keyB, -150, 215}},
			want:         []string{"0"},
		},

		"one of two renewed": {certificates: []certificate{expiring, namesake, renewed}, want: []string{"0", "1"}},
		"both renewed":       {certificates: []certificate{expiring, namesake, renewed, {"Bureau", keyD, -1, 365}}},

		"recorded early renewal with another name": {
			certificates: []certificate{expiring, {"Office", keyB, -150, 215}},
			renews:       map[int]string{1: "0"},
		},
		"recorded renewal that expires no later": {
			certificates: []certificate{expiring, {"Office", keyB, -150, 30}},
			renews:       map[int]string{0: "1", 1: "0"},
			want:         []string{"0", "1"},
		},
		"chain of records": {
			certificates: []certificate{expiring, {"Office", keyB, -150, 30}, renewed},
			renews:       map[int]string{1: "0", 2: "1"},
		},
		"record names one of two": {
			certificates: []certificate{expiring, namesake, renewed},
			renews:       map[int]string{2: "1"},
			want:         []string{"0"},
		},
		"one recorded and one inferred": {
			certificates: []certificate{expiring, namesake, renewed, {"Bureau", keyD, -1, 365}},
			renews:       map[int]string{2: "1"},
		},

		"retired seal":             {certificates: []certificate{longExpired}},
		"seal under an expired CA": {certificates: []certificate{expiring}, caLastDay: -40, want: []string{"0"}},
		"seal maker renewed early": {
			certificates: []certificate{expiring, {"Bureau", keyB, -150, 215}},
			role:         list.RoleSealMaker,
		},
		"only seal maker expired": {
			certificates: []certificate{longExpired},
			role:         list.RoleSealMaker,
			want:         []string{"0"},
		},
		"retired seal maker": {
			certificates: []certificate{longExpired, {"Office", keyB, -50, 365}},
			role:         list.RoleSealMaker,
		},
	} {
		world := trusttest.NewWorld(trusttest.Config{Time: now})
		province := world.Admit("310000")
		code := trusttest.AuthorityCode("310000", 1)
		ca := &trusttest.CA{Key: trusttest.NewKey()}
		caExpiresAt := now + cmp.Or(test.caLastDay, 400)*trusttest.Day
		caTemplate := certs.Template{CommonName: "CA", IsCA: true, NotAfter: caExpiresAt}
		ca.Certificate = world.Root.Certify(caTemplate, ca.Key.Public())
		caAnchor := trusttest.BareAnchor("seal-ca", ca.Certificate.Raw)
		caAnchor.Authority = code
		caAnchor.Roles = []list.Role{list.RoleCA}
		province.NewAnchors = append(province.NewAnchors, caAnchor)

		for i, c := range test.certificates {
			template := certs.Template{
				CommonName: c.name,
				NotBefore:  now + c.firstDay*trusttest.Day,
				NotAfter:   now + c.lastDay*trusttest.Day,
			}
			anchor := trusttest.BareAnchor(fmt.Sprint(i), ca.Certify(template, c.key.Public()).Raw)
			anchor.Authority = code
			anchor.Name = cmp.Or(test.anchorName, "Bureau")
			anchor.Roles = []list.Role{cmp.Or(test.role, list.RoleIssuer)}
			if oldID := test.renews[i]; oldID != "" {
				anchor.Reason = list.RenewalReason(oldID)
			}

			province.NewAnchors = append(province.NewAnchors, anchor)
		}

		roots := world.NextNational(nil).Roots
		trustList := list.Evaluate(province.NextList(nil), &province.Entry, roots).ToIndexed()
		if refusals := trustList.Refusals(); len(refusals) > 0 {
			t.Fatalf("%s: Refusals() = %v, want none", name, refusals)
		}

		var got []string
		for _, warning := range trustList.ExpiryWarnings(now.Add(list.ExpiryWarningPeriod)) {
			if warning.RetiresAt >= now {
				got = append(got, warning.ID)
			}
		}

		if !slices.Equal(got, test.want) {
			t.Errorf("%s: anchors without a successor = %v, want %v", name, got, test.want)
		}
	}
}
