//go:build release

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// writeProvinceData has the old release write the data of a province in use, and save a backup. The
// authority market has a connector, and the officers of health work by hand.
func (u *upgrade) writeProvinceData() {
	node := " --node " + u.shanghai.Nodes[0].URL()
	u.issue(u.old, "police") // assertReleasesAgree uses the first credential wherever it needs a valid code
	u.enrol(u.old, "market", trusttest.AuthorityCode("310000", 11), "--interval 2h")
	u.enrol(u.old, "health", trusttest.AuthorityCode("310000", 12), "--interval 0")
	u.enrol(u.old, "stolen", trusttest.AuthorityCode("310000", 13), "--interval 0")
	u.runLine(u.old, "province anchor import --dir shanghai zhejiang/certificates/traffic.pem --id rejected --name rejected "+
		"--authority "+trusttest.AuthorityCode("330000", 1)+" --format PDF --interval 0 --force")
	u.runLine(u.old, "province set second-officer --dir shanghai")
	u.publishTrustList(u.old)

	u.sealPDF("health", "unaffirmed.pdf", verdict.Indeterminate)
	u.sealPDF("health", "affirmed.pdf", verdict.Valid)
	u.runLine(u.old, "issuer affirm affirmed.pdf --expires never --token-file health.token"+node)
	u.runLine(u.old, "issuer revoke affirmed.pdf --token-file health.token"+node)
	u.proposalStage = "pending"

	// The load revokes credentials without a second officer.
	u.runLine(u.old, "province set second-officer --off --dir shanghai")
	u.publishTrustList(u.old)

	u.addLicence("valid", verdict.Valid)
	u.addLicence("suspended", verdict.Invalid)
	u.addLicence("revoked", verdict.Invalid)
	u.runConnector(u.old)

	u.issue(u.old, "stolen").want = verdict.Invalid
	u.writeCRL("ca.crl", u.readCertificate("shanghai/certificates/stolen.pem"))
	u.runLine(u.old, "issuer import ca.crl --token-file stolen.token"+node)

	u.writeFile("used.txt", u.runLine(u.old, "issuer issue "+upgradeLicence+" --dir health"))
	u.recordUsage(u.old)
	u.runLine(u.old, "backup save old.backup --token-file operator.token"+node)
}

// enrol adds an authority to Shanghai's draft. The cluster signs its batches.
func (u *upgrade) enrol(program, id, code, importFlags string) {
	u.runLine(program, fmt.Sprintf("issuer init --dir %s --id %[1]s --name %[1]s --authority %s --province 310000",
		id, code))
	u.runLine(program, fmt.Sprintf("province anchor import %s/issuer.json --dir shanghai --signer operator --type %s --format HT1 --format PDF %s",
		id, upgradeLicence, importFlags))
	command := fmt.Sprintf("province access add %s --dir shanghai --authority %s --out -", id, code)
	if id == "market" { // it has the connector
		command += " --machine"
	}

	u.writeFile(id+".token", u.runLine(program, command))
}

func (u *upgrade) publishTrustList(program string) {
	u.runLine(program, "province publish --dir shanghai --yes")
	u.waitForLists()
}

func (u *upgrade) readCertificate(name string) *certs.Certificate {
	return trusttest.Must(certs.ParsePEM(u.readFile(name)))[0]
}

// sealPDF writes a PDF that an authority has signed, and includes it in all later comparisons.
func (u *upgrade) sealPDF(id, file string, want verdict.Result) {
	issuer := trusttest.Must(authority.Load(filepath.Join(u.dir, id), keyfile.WithPassphrase(upgradePassphrase)))
	signer := ofdtest.Identity{
		Certificate: u.readCertificate("shanghai/certificates/" + id + ".pem"),
		Key:         trusttest.Must(issuer.OpenCredentialKey()),
	}
	u.sealPDFAs(signer, file, want)
}

func (u *upgrade) sealPDFAs(signer ofdtest.Identity, file string, want verdict.Result) {
	pdf := pdftest.Seal(u.t, pdfbuild.New(pdfbuild.Page{Lines: []string{file}}), pdftest.SignatureSpec{
		Value:     ofdtest.Value{Signer: signer, Time: trust.TimeOf(time.Now())},
		Placement: pdfbuild.Signature{ReservedBytes: 2048},
	})

	u.writeFile(file, string(pdf.Data))
	u.credentials = append(u.credentials, &issuedCredential{file: file, want: want})
}

// writeCRL writes a CRL in which Shanghai's CA reports a stolen key.
func (u *upgrade) writeCRL(file string, stolen *certs.Certificate) {
	keyPath := filepath.Join(u.dir, "shanghai/keys/ca.pem")
	caKey := trusttest.Must(keyfile.LoadSM2(keyPath, keyfile.WithPassphrase(upgradePassphrase)))
	now := trust.TimeOf(time.Now())
	template := certs.CRLTemplate{
		Number:     big.NewInt(1),
		ThisUpdate: now,
		NextUpdate: now.Add(24 * time.Hour),
		Entries: []certs.RevokedEntry{{
			SerialDER: stolen.SerialDER,
			RevokedAt: now - 600,
			Reason:    certs.KeyCompromise,
		}},
	}
	u.writeFile(file, string(trusttest.Must(certs.MakeCRL(template, u.readCertificate("shanghai/ca.pem"), caKey))))
}

// addLicence adds a sealed file to the table of the authority market.
func (u *upgrade) addLicence(status string, want verdict.Result) {
	number := len(u.tableRows) + 1
	file := fmt.Sprintf("licence-%d.pdf", number)
	u.sealPDF("market", file, want)
	u.tableRows = append(u.tableRows, fmt.Sprintf("%d,%s,%s,2099-12-31\n", number, file, status))
	u.writeFile("table.csv", "licence,file,status,expires\n"+strings.Join(u.tableRows, ""))
}

// runConnector compares the table once, and returns the number of batches that the connector sent.
func (u *upgrade) runConnector(program string) (batchCount int) {
	node := u.shanghai.Nodes[0]
	countBatches := func() int {
		return len(trusttest.Must(node.Client.AuthorityBatches(u.t.Context(), u.readToken("market"), "")).Batches)
	}

	before := countBatches()
	u.runLine(program, "issuer sync table.csv --whole --state connector --token-file market.token --node "+node.URL())
	return countBatches() - before
}

// switchConnector runs a different release on the connector's state directory, first with the
// unchanged table and then with new rows.
func (u *upgrade) switchConnector(program string) {
	if got := u.runConnector(program); got != 0 {
		u.t.Errorf("%s sent %d batches for an unchanged table, want 0", filepath.Base(program), got)
	}

	u.addLicence("valid", verdict.Valid)
	u.addLicence("revoked", verdict.Invalid)
	if u.runConnector(program) == 0 {
		u.t.Errorf("%s sent no batch for new rows", filepath.Base(program))
	}
}

// recordUsage verifies a credential of health in both provinces, and waits until Shanghai shows the
// records of these and all earlier verifications.
func (u *upgrade) recordUsage(program string) {
	node := u.shanghai.Nodes[0]
	for _, verifier := range []*localnet.Node{node, u.zhejiang} {
		u.runLine(program, "verify used.txt --node "+verifier.URL())
		u.usageCount++
	}

	u.waitFor("the usage records", func(context.Context) error {
		var page struct{ Uses []json.RawMessage }
		output := u.runLine(program, "issuer uses used.txt -o json --token-file health.token --node "+node.URL())
		u.must(json.Unmarshal([]byte(output), &page))
		if len(page.Uses) != u.usageCount {
			return fmt.Errorf("got %d usage records, want %d", len(page.Uses), u.usageCount)
		}

		return nil
	})

	// Only this request is unreadable, so the load does not hide a counter that was reset.
	u.post(node, "/v1/verify", []byte("not a credential"))
	u.notReadCount++
	u.waitFor("the counters", func(context.Context) error {
		if got := u.readCounters(node).NotRead; got != u.notReadCount {
			return fmt.Errorf("%d unreadable inputs are counted, want %d", got, u.notReadCount)
		}

		return nil
	})
}

func (u *upgrade) readCounters(node *localnet.Node) (total api.ResultCounts) {
	url := node.URL() + "/v1/cluster/reports"
	request := trusttest.Must(http.NewRequestWithContext(u.t.Context(), http.MethodGet, url, nil))
	request.Header.Set("Authorization", "Bearer "+u.readToken("operator"))
	response := trusttest.Must(node.HTTP.Do(request))
	defer response.Body.Close()

	var reports struct{ Checks api.CheckStatistics }
	u.must(json.NewDecoder(response.Body).Decode(&reports))
	for _, day := range reports.Checks.Days {
		total = total.Plus(day.Counts)
	}

	return total
}

// assertProposalAndRejectedAnchorKept checks the data of writeProvinceData that no verdict shows.
func (u *upgrade) assertProposalAndRejectedAnchorKept() {
	for _, n := range u.shanghai.Nodes {
		proposals := trusttest.Must(n.Client.Proposals(u.t.Context(), u.readToken("health")))
		if len(proposals) != 1 || proposals[0].Stage != u.proposalStage {
			u.t.Errorf("%s has the proposals %+v, want one that is %s", n.Name, proposals, u.proposalStage)
		}
	}

	for _, n := range u.servers {
		shanghai := trusttest.Must(n.Client.Node(u.t.Context())).Provinces[0]
		if shanghai.RefusedCount != 1 {
			u.t.Errorf("%s rejects the anchors %v, want one", n.Name, shanghai.RefusedAnchors)
		}
	}
}

// waitForAudits waits until each of Shanghai's servers has audited its data since its last start.
func (u *upgrade) waitForAudits() {
	for _, n := range append(slices.Clone(u.shanghai.Nodes), u.mirror) {
		u.waitFor("the audit of "+n.Name, func(context.Context) error {
			log := trusttest.Must(os.ReadFile(n.ConfigFile + ".log"))
			if !bytes.Contains(log[u.logOffsets[n]:], []byte("state audit completed")) {
				return fmt.Errorf("%s has not completed an audit", n.Name)
			}

			return nil
		})

		for _, p := range trusttest.Must(n.Client.Node(u.t.Context())).Provinces {
			if p.DifferingCount > 0 {
				u.t.Errorf("%s evaluates the anchors %v differently", n.Name, p.DifferingAnchors)
			}
		}
	}
}

// installBundles packs and installs Shanghai's bundles. They take effect at each server's next start.
func (u *upgrade) installBundles(program string) {
	u.runLine(program, "province pack --dir shanghai")
	for _, bundle := range []string{"node-1", "node-2", "node-3", "pudong"} {
		u.runLine(program, fmt.Sprintf("node install shanghai/%s.tar --dir shanghai-%[1]s --passphrase-file shanghai-%[1]s.passphrase",
			bundle))
	}
}

// restoreOldBackup replaces the data of Shanghai's nodes with the old release's backup. The nodes
// then recover everything newer from Zhejiang, which still runs the old release.
func (u *upgrade) restoreOldBackup(program string) {
	nodes := u.shanghai.Nodes
	u.must(localnet.Parallel(nodes, (*localnet.Node).Stop))
	for _, n := range nodes {
		u.must(os.RemoveAll(n.DataDir()))
		passphraseFile := filepath.Dir(n.ConfigFile) + ".passphrase"
		u.run(program, "backup", "restore", "old.backup", "--config", n.ConfigFile, "--passphrase-file", passphraseFile)
		u.start(n, program)
	}

	for _, n := range nodes {
		u.waitFor("readiness", n.CheckReady)
	}

	u.finalized = false
	u.proposalStage = "expired" // a decision on the proposal may have been lost
	u.publishTrustList(program)
	u.runConnector(program) // a restore resets the heartbeats
}
