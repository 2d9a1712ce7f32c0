//go:build integration

package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province's first list, with 200 authorities under two CAs, fits on a screen.
func TestFirstListFitsAScreen(t *testing.T) {
	dir := t.TempDir()
	now := Now()
	protector := keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	c := trusttest.Must(coordinator.Create(filepath.Join(dir, "national"), protector, coordinator.Options{
		OperatorName: "国家政务服务平台",
	}, now))
	nodes := trusttest.Must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 3))
	p := trusttest.Must(province.Create(
		filepath.Join(dir, "p"),
		protector,
		province.Options{Code: "310000", NodeAddresses: nodes},
	))
	trusttest.Must(c.Admit(
		trusttest.Must(keydir.ReadFile(filepath.Join(p.Dir(), province.RequestFile))),
		coordinator.AdmissionTerms{},
		protector,
		now,
	))
	for i := range 2 {
		trusttest.Must(c.Sign(c.KeyFile(i), protector, now, 30))
	}

	trusttest.Must(p.ImportNationalList(trusttest.Must(c.ListToPublish()).Raw))

	root := trusttest.NewWorld(trusttest.Config{}).Root
	key := trusttest.NewKey().Public()
	p.NationalList.Roots = append(p.NationalList.Roots, root.Certificate)
	addAnchor := func(id string, n int, role list.Role, c *certs.Certificate) *list.Anchor {
		a := trusttest.Anchor(id, trusttest.AuthorityCode("310000", n), c)
		a.Roles = []list.Role{role}
		a.CredentialTypes = nil
		if role != list.RoleIssuer {
			a.Formats = nil
			a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		}

		p.TrustList.Draft.Anchors = append(p.TrustList.Draft.Anchors, a)
		return &p.TrustList.Draft.Anchors[len(p.TrustList.Draft.Anchors)-1]
	}

	cas := []*trusttest.CA{root.NewSubordinate("上海市数字证书认证中心"), root.NewSubordinate("北京数字认证")}
	for i := range 200 {
		a := addAnchor(
			fmt.Sprintf("a-%03d", i),
			i,
			list.RoleIssuer,
			cas[i%2].Certify(certs.Template{CommonName: fmt.Sprint("第", i, "局")}, key),
		)
		a.CredentialTypes = []string{fmt.Sprint("type-", i%40)}
		a.StatusSigner = list.SignerOperator
		a.StatusCoverage.Interval = 600
	}

	addAnchor("ca-1", 900, list.RoleCA, cas[0].Certificate)
	addAnchor("ca-2", 900, list.RoleCA, cas[1].Certificate)
	addAnchor("maker", 900, list.RoleSealMaker, cas[0].Certify(certs.Template{CommonName: "上海市电子印章系统"}, key))
	addAnchor("stamper",
		900, list.RoleTimestamp,
		cas[0].Certify(certs.Template{CommonName: "时间戳", ExtendedKeyUsage: []string{certs.Timestamping}}, key))

	preview := trusttest.Must(p.TrustList.Preview(now, signing.DefaultLifetimeDays))
	for _, language := range []i18n.Language{i18n.EN, i18n.ZH} {
		var screen strings.Builder
		PrintPreview(language.NewPrinter(&screen), preview)
		t.Logf("\n%s", &screen)
		if lines := strings.Count(screen.String(), "\n"); lines > 30 {
			t.Errorf("the summary has %d lines", lines)
		}
	}

	var all strings.Builder
	preview.Summary = nil
	PrintPreview(i18n.EN.NewPrinter(&all), preview)
	if got := strings.Count(all.String(), "SM3 "); got != 204 || !strings.Contains(all.String(), "第199局") {
		t.Errorf("the whole preview has %d fingerprints, want 204 with their subjects", got)
	}
}

// The signer cannot reach the question without passing every screen. A screen shows four of the ten
// lines, and each Enter shows the next screen.
func TestPaginateWaitsAfterEachScreen(t *testing.T) {
	const screenHeight = 6
	for keys, want := range map[string]int{"": 4, "\n": 8, "\n\n": 10} {
		var out strings.Builder
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(strings.NewReader(keys))
		err := paginate(c, i18n.EN.NewPrinter(&out), strings.Repeat("change\n", 10), screenHeight)
		if got := strings.Count(out.String(), "change"); got != want || (err == io.EOF) != (want < 10) {
			t.Errorf("paginate(%q) shows %d lines and returns %v, want %d", keys, got, err, want)
		}
	}
}
