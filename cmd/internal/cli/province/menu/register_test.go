package menu

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newPlatformDialog has the entries of one certificate. Its files name the first authority. Those of the second are
// only filed under it, and the third is not in the register.
func newPlatformDialog(t *testing.T) (_ *Dialog, fingerprint string) {
	code := func(n int) string { return trusttest.AuthorityCode("310000", n) }
	register := "authority,name\n" + code(1) + ",甲局\n" + code(2) + ",乙局\n"
	m := &enrol.Menu{Register: trusttest.Must(enrol.ReadRegister("register.csv", []byte(register)))}
	cert := ofdtest.NewRootCA(t, "平台").Certificate
	for n := 1; n <= 3; n++ {
		row := &enrol.Row{Number: n, ChainsToRoot: true, SampleCount: 1, IsClaimedOnlyByFolder: n == 2}
		row.Certificate = cert
		row.Roles = []list.Role{list.RoleIssuer}
		row.Authority = code(n)
		row.ID = code(n)
		m.Entries = append(m.Entries, row)
	}

	return &Dialog{Menu: m}, cert.Digest().String()
}

func TestFingerprintChoosesOnlyWhatASealNames(t *testing.T) {
	d, fingerprint := newPlatformDialog(t)
	for answer, want := range map[string][]int{
		fingerprint:        {1},
		fingerprint + ",2": {1, 2},
		"2," + fingerprint: {2, 1},
	} {
		form := &authorityForm{Dialog: d, answers: map[int]authorityAnswer{}}
		var got []int
		for _, pick := range trusttest.Must(form.pickSigners(answer)) {
			if pick.IsPlatform {
				got = append(got, pick.Entry.Number)
			}
		}

		if !slices.Equal(got, want) {
			t.Errorf("pickSigners(%s) chooses the platform for the entries %v, want %v", answer, got, want)
		}
	}
}

func TestLeftOutNamesTheAuthoritiesToAsk(t *testing.T) {
	d, _ := newPlatformDialog(t)
	var output strings.Builder
	d.PrintLeftOut(i18n.Printer{Out: &output}, d.Menu.Choose([]enrol.Pick{{Entry: d.Menu.Entries[0]}}))
	got := strings.Join(strings.Fields(output.String()), " ")
	for _, want := range []string{"without an enrolled signer: 1, such as 乙局", `2. "平台"`, "fingerprint: 2 乙局"} {
		if !strings.Contains(got, want) {
			t.Errorf("PrintLeftOut() prints %q, want %q in it", got, want)
		}
	}
}
