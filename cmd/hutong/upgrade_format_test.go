//go:build release

package main

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// waitUntilZhejiangReceivesAll waits for that report in the last column of `national status`. It asks
// Shanghai's leader, because followers start no exchanges.
func (u *upgrade) waitUntilZhejiangReceivesAll() {
	row := regexp.MustCompile(`(?m)^330000 .* all$`)
	u.waitFor("Zhejiang's report", func(ctx context.Context) error {
		leader, err := u.shanghai.Leader(ctx)
		if err != nil {
			return err
		}

		out, err := u.tryRun(ctx, u.candidate, "national", "status", "--dir", "national", "--node", leader.URL())
		if err == nil && !row.MatchString(out) {
			return fmt.Errorf("no row matches %q:\n%s", row, out)
		}

		return err
	})
}

// changeNationalList runs a command of the coordinator, and publishes the draft to all servers.
func (u *upgrade) changeNationalList(command string) {
	flags := " --dir national --node " + u.shanghai.Nodes[0].URL()
	u.runLine(u.candidate, command+flags)
	u.runLine(u.candidate, "national sign --yes"+flags)
	u.waitForLists()
}

// listSingleSignerUnderLoad gives Shanghai the grant, and has it list the signer of a private CA. All
// servers, including Zhejiang's, must then call that signer's file valid.
func (u *upgrade) listSingleSignerUnderLoad() {
	load := startUpgradeLoad(u)
	defer load.stop()

	code := trusttest.AuthorityCode("310000", 15)
	now := trust.TimeOf(time.Now())
	signer := ofdtest.NewRootCA(u.t, "Private CA").Issue(u.t, certs.Template{
		CommonName:       "patents",
		OrganizationCode: code,
		NotBefore:        now - trusttest.Day,
		NotAfter:         now + 300*trusttest.Day,
	})
	u.sealPDFAs(signer, "patent.pdf", verdict.Valid)

	u.changeNationalList("national admit shanghai/request.json --single-signers")
	u.runLine(u.candidate, "province join national/national.json --dir shanghai")
	u.runLine(u.candidate, "province enrol patent.pdf --dir shanghai --enrol 1 --manual 1 --profiles= --draft")
	token := u.runLine(u.candidate, "province access add patents --dir shanghai --out - --authority "+code)
	u.writeFile("patents.token", token)
	u.publishTrustList(u.candidate)
	node := " --node " + u.shanghai.Nodes[0].URL()
	u.runLine(u.candidate, "issuer affirm patent.pdf --expires never --token-file patents.token"+node)

	u.assertReleasesAgree("after listing a single signer", u.candidate)
	load.stopAndAssertNothingLost()
}
