package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An enrolFixture is a fakeCluster with a list in force. The nodes have a national list with a root that
// the key directory does not know yet.
type enrolFixture struct {
	*fakeCluster
	root ofdtest.Identity
}

func newEnrolFixture(t *testing.T) *enrolFixture {
	f := &enrolFixture{fakeCluster: newFakeCluster(t, oneOfficer), root: ofdtest.NewRootCA(t, "Root")}
	f.mustRun(publishDraft)
	trusttest.Must(0, f.coordinator.AddRoots([]*certs.Certificate{f.root.Certificate}, cli.Now()))
	f.publishNationalList()
	trusttest.Must(0, os.Mkdir("week", 0o700))
	return f
}

// addSample puts a PDF of authority n into the folder week, and returns its signer's fingerprint.
func (f *enrolFixture) addSample(name string, n int) string {
	signer := f.root.Issue(f.t, certs.Template{
		CommonName:       name,
		OrganizationCode: trusttest.AuthorityCode("310000", n),
		NotBefore:        cli.Now() - trusttest.Day,
		NotAfter:         cli.Now() + 300*trusttest.Day,
	})
	signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: cli.Now()}}
	file := pdftest.Seal(f.t, pdftest.Document(), signature)
	trusttest.Must(0, os.WriteFile(filepath.Join("week", name+".pdf"), file.Data, 0o600))
	return signer.Certificate.Digest().String()
}

// assertChangesNothing runs a command that must leave the drafts, the profiles and the list in force alone.
func (f *enrolFixture) assertChangesNothing(exit int, line string, want ...string) {
	f.t.Helper()
	snapshot := func() []byte {
		profiles := trusttest.Must(filepath.Glob("profiles/*"))
		var list []byte
		f.withLock(func() { list = f.listInForce().Raw })
		return slices.Concat(
			trusttest.Must(os.ReadFile("sh/draft.json")),
			trusttest.Must(os.ReadFile("sh/access.yaml")),
			trusttest.Must(json.Marshal(profiles)),
			list,
		)
	}

	before := snapshot()
	f.assertCommand(exit, line, want...)
	if !bytes.Equal(snapshot(), before) {
		f.t.Fatalf("province %s has changed the key directory or the list in force", line)
	}
}

func TestEnrolAddsOnlyWhatIsChosenAndSigned(t *testing.T) {
	f := newEnrolFixture(t)
	tax := f.addSample("Tax", 2)
	stranger := f.addSample("Stranger", 3)
	f.mustRun("enrol week --dir sh --sheet week/planted.csv")

	f.assertChangesNothing(exitStepRemains, "enrol week --dir sh --yes", "imported national list 2", "Left out: 2")
	f.assertChangesNothing(cli.ExitCouldNotRun, "enrol week --dir sh --enrol "+tax, "again with --yes")
	f.assertChangesNothing(cli.ExitCouldNotRun, "enrol week --dir sh --out x.json --enrol "+tax, "again with --yes")
	f.assertChangesNothing(cli.ExitCouldNotRun, "enrol week --dir sh --yes --key absent.pem --enrol "+tax,
		"nothing was enrolled")

	f.assertCommand(exitStepRemains, "enrol week --dir sh --yes --enrol "+tax,
		"In force: trust list 2", "Left out: 1", stranger[:16])
	if !f.nodeAdmits(firstNode, trusttest.AuthorityCode("310000", 2)) {
		t.Error("the nodes do not have the token of the new authority's connector")
	}

	// This change makes the first sample fail, so the second signer cannot be enrolled with it.
	taxID := strings.ToLower(trusttest.AuthorityCode("310000", 2)) + "-" + tax[:8]
	f.mustRun("anchor change --dir sh " + taxID + " --add-format OFD --drop-format PDF")
	f.assertChangesNothing(cli.ExitRefused, "enrol week --dir sh --yes --enrol "+stranger, "Would stop passing")
	f.assertChangesNothing(cli.ExitRefused, "enrol week --dir sh --draft --enrol "+stranger, "nothing was saved")
}

func TestEnrolOffline(t *testing.T) {
	f := newEnrolFixture(t)
	tax := f.addSample("Tax", 2)
	f.mustRun(publishDraft) // imports the root
	setDown := func(isDown bool) {
		f.withLock(func() {
			f.nodes[firstNode].down = isDown
			f.nodes[secondNode].down = isDown
		})
	}

	setDown(true)
	f.assertChangesNothing(cli.ExitCouldNotRun, "enrol week --dir sh --yes --enrol "+tax, "add --out FILE")
	f.assertCommand(exitStepRemains, "enrol week --dir sh --yes --out week.json --enrol "+tax, "publish week.json")

	setDown(false)
	f.assertCommand(cli.ExitOK, "publish week.json --dir sh", "In force")
	if !f.nodeAdmits(firstNode, trusttest.AuthorityCode("310000", 2)) {
		t.Error("the file does not have the token of the new authority's connector")
	}
}

func TestEnrolDoesNotHideAnUnpublishedDraft(t *testing.T) {
	f := newEnrolFixture(t)
	line := "enrol week --dir sh --enrol " + f.addSample("Tax", 2)

	f.assertCommand(cli.ExitOK, line+" --manual 1 --draft", "new issuers without a heartbeat interval: 1")
	f.assertChangesNothing(exitStepRemains, line+" --yes", "The draft has earlier changes")
	f.mustRun(publishDraft)
	f.assertChangesNothing(cli.ExitOK, line+" --yes", "nothing to change")
}
