package main

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	publish          = "publish --dir sh --yes"
	withFirstKey     = " --key sh/keys/list-1.pem"
	withSecondKey    = " --key sh/keys/list-2.pem"
	withdrawPolice   = "anchor change --dir sh police --withdraw --reason stolen --compromised-since 2026-01-01 --last-trusted 0"
	addAccessForWang = "access add --dir sh wang --authority " + policeCode
)

func TestPublishSignsWhatTheDraftChanges(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.runAndExpect(cli.ExitCouldNotRun, "publish --dir sh", "--yes")
	f.runAndExpect(cli.ExitOK, publish, "In force: trust list 1")
	f.publishNationalList()
	f.runAndExpect(cli.ExitOK, publish, "imported national list 2", "only the dates change")
	f.mustRun(withdrawPolice)
	f.runAndExpect(cli.ExitOK, "show --dir sh", "Unpublished changes", "key compromised since")
	f.runAndExpect(cli.ExitOK, publish, "key compromised since")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.runAndExpect(cli.ExitOK, "show --dir sh", "The draft is in force")
}

func TestPublishIsNotStoppedByFaultySettings(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	f.mustRun(withdrawPolice)
	if err := os.WriteFile("sh/settings.yaml", []byte("nonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	f.runAndExpect(cli.ExitCouldNotRun, publish, "settings.yaml")
	f.assertListInForce(wantList{number: 2, police: list.Withdrawn})
}

// An outdated copy of the key directory cannot publish until it has been restored from the nodes.
func TestPublishFromAnOldCopy(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	if err := os.CopyFS("old", os.DirFS("sh")); err != nil {
		t.Fatal(err)
	}

	for _, file := range []string{"keys/config.pem", "keys/list-1.pem", "keys/list-2.pem", "access.yaml"} {
		if err := os.Chmod("old/"+file, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.mustRun(addAccessForWang)
	f.mustRun(publish)
	f.runAndExpect(cli.ExitRefused, "publish --dir old --yes --settings-only",
		"has province settings 2, which this key directory did not publish")
	f.runAndExpect(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"These entries will be in force")
	f.runAndExpect(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"This removes all tokens")
	f.mustRun(withdrawPolice)
	f.mustRun(publish)
	f.runAndExpect(cli.ExitRefused, "publish --dir old --yes", "have trust list 2", "discard --restore")

	// Without a network, each attempt raises the copy's numbers, at last above those of the nodes.
	for range 3 {
		f.runAndExpect(exitStepRemains, "publish --dir old --yes --settings-only --out old.json")
		f.runAndExpect(cli.ExitRefused, "publish old.json", "discard --restore")
	}

	f.mustRun("discard --dir old --restore")
	f.mustRun("publish --dir old --yes")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	if !f.nodeAdmits(firstNode, "wang") {
		t.Error("the old copy took access away")
	}
}

// The cluster is restored to list 1, and so loses the withdrawal in list 2. publish sends list 2
// again, and signs new settings after showing who will have access.
func TestPublishAfterARestore(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	f.mustRun(withdrawPolice)
	f.mustRun(publish)
	f.withLock(func() {
		f.lists = f.lists[:1]
		f.restoredAt = cli.Now()
	})

	f.runAndExpect(cli.ExitOK, publish, "The cluster was restored", `"li" (operator`, "province settings 2")
	f.assertListInForce(wantList{number: 2, police: list.Withdrawn})
}

// publish --out writes a file, which a second officer can sign and which is sent later. A list can
// be discarded only until it is in force, and an outdated file is refused.
func TestPublishWithoutANetwork(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.runAndExpect(exitStepRemains, publish+" --out 1.json", "not in force yet", "hutong province publish 1.json")
	f.mustRun("publish 1.json")

	// A list that left half signed may be completed elsewhere, so the next one has another number.
	f.runAndExpect(exitStepRemains, publish+withFirstKey+" --out 2.json", "trust list 2 needs more signatures")
	f.runAndExpect(exitStepRemains, "publish 2.json", "trust list 2 needs more signatures")
	f.runAndExpect(exitStepRemains, "publish 2.json --yes --out 2.json"+withSecondKey,
		"Compared with trust list 1", "2 of 2 signatures")
	f.mustRun("publish 2.json")
	f.mustRun(withdrawPolice)
	f.runAndExpect(exitStepRemains, publish+" --out 3.json", "trust list 3 of")
	f.mustRun("discard --dir sh --never-published")
	f.runAndExpect(exitStepRemains, publish+" --out 3.json", "trust list 3 of")
	f.mustRun("publish 3.json")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.runAndExpect(cli.ExitRefused, "discard --dir sh --never-published", "trust list 3 is in force")
	f.runAndExpect(cli.ExitRefused, "publish 2.json", "older than what the nodes have")
	f.mustRun(publish)
	f.assertListInForce(wantList{number: 4, police: list.Withdrawn})
	f.runAndExpect(cli.ExitRefused, "discard --dir sh --never-published", "trust list 4 is in force")
}

// A key directory without a network does not learn that the second officer has completed its list.
func TestPublishSettingsAfterAListWasCompletedElsewhere(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.runAndExpect(exitStepRemains, publish+withFirstKey)
	f.mustRun(publish + withSecondKey)
	f.runAndExpect(exitStepRemains, publish+withFirstKey+" --out 2.json")
	f.mustRun("publish 2.json --yes" + withSecondKey)

	f.mustRun(addAccessForWang)
	f.runAndExpect(exitStepRemains, publish+" --settings-only --out access.json")
	f.runAndExpect(cli.ExitOK, "publish access.json", "In force: trust list 2")
	if !f.nodeAdmits(secondNode, "wang") {
		t.Error("the settings are not in force")
	}

	// A later list is still sent.
	f.mustRun(withdrawPolice)
	f.runAndExpect(exitStepRemains, publish+withFirstKey+" --out 3.json")
	f.mustRun("publish 3.json --yes" + withSecondKey)
	f.mustRun("publish 3.json")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.runAndExpect(cli.ExitRefused, "publish access.json", "older than what the nodes have")
}

// `access remove` takes effect on the nodes at once, without publishing the rest of the draft. The
// commands use the token of the operator li, so after li's removal only publish can remove an
// entry.
func TestAccessRemove(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(addAccessForWang)
	f.mustRun("access add --dir sh zhao --holders")
	f.mustRun(publish)
	f.mustRun("access add --dir sh unpublished --holders")
	f.runAndExpect(cli.ExitOK, "access remove --dir sh wang", f.urls[secondNode]+` refuses "wang"`)
	if f.nodeAdmits(secondNode, "wang") {
		t.Error("access remove: wang is still admitted")
	}

	if f.nodeAdmits(secondNode, "unpublished") {
		t.Error("access remove: an unrelated draft entry was published")
	}

	f.runAndExpect(cli.ExitCouldNotRun, "access remove --dir sh nobody", "no entry has this name")

	// Without the directory, which learns of it later.
	f.withLock(func() { f.nodes[secondNode].down = true })
	f.runAndExpect(cli.ExitCouldNotRun, "access remove zhao", "repeat this command")
	f.withLock(func() { f.nodes[secondNode].down = false })
	f.runAndExpect(cli.ExitOK, "access list --dir sh", "in force", "removed on the nodes", "not published yet")
	if out := f.runAndExpect(cli.ExitOK, "access list --dir sh ZHAO", `"zhao"`); strings.Contains(out, `"li"`) {
		t.Errorf("access list ZHAO = %s, want only zhao", out)
	}

	f.runAndExpect(cli.ExitOK, publish, `"zhao" has been dropped from the draft`)

	f.runAndExpect(cli.ExitOK, "access remove --dir sh li", "--operator --out hutong.profile")
	f.runAndExpect(cli.ExitRefused, "access remove --dir sh unpublished", "which needs no token")
	f.mustRun(publish)
	if f.nodeAdmits(firstNode, "unpublished") {
		t.Error("publish did not take the entry away")
	}
}

// publish refuses a list whose subject key the nodes have not installed, and settings that the
// nodes reject as a lockout stay unpublished. f.keys are the subject keys that the nodes report as
// installed.
func TestPublishHoldsBackWhatWouldStopANode(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)

	f.withLock(func() { f.keys = []trust.Digest{f.listInForce().SubjectKeyDigest} })
	f.mustRun("key rotate subject --dir sh")
	f.runAndExpect(cli.ExitRefused, publish, "install the bundles with `hutong node install`, then publish again")
	f.assertListInForce(wantList{number: 1, police: list.Granted})
	f.mustRun(publish + " --before-install")
	f.assertListInForce(wantList{number: 2, police: list.Granted})

	f.withLock(func() { f.locksOut = true })
	f.mustRun(addAccessForWang)
	f.runAndExpect(cli.ExitRefused, publish+" --settings-only", "locks-out")
	f.runAndExpect(cli.ExitOK, "access list --dir sh", "not published yet")
}

// `key drop` requires the log position at which a status key ends. "now" stands for the next
// position that the cluster reports.
func TestKeyDropClosesAStatusKey(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	policeStatusKey := func() list.StatusKey { return f.policeAnchor().StatusKeys[0] }
	drop := "key drop --dir sh " + policeStatusKey().Key.ID().String()

	f.runAndExpect(cli.ExitCouldNotRun, drop, "--until")
	for _, test := range []struct {
		until string
		want  uint64
	}{{"now", nextPosition}, {"3", 3}} {
		f.mustRun(drop + " --until " + test.until)
		f.mustRun(publish)
		if got := policeStatusKey(); got.Until == nil || *got.Until != test.want {
			t.Errorf("the key after --until %s = %+v, want it closed at %d", test.until, got, test.want)
		}
	}
}

func TestSheetIsImportedWholeOrNotAtAll(t *testing.T) {
	const withConsent, withoutConsent = true, false
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	const otherType = "11100000000013127D001"
	newRow := func(name string, consent bool) *enrol.Row {
		r := &enrol.Row{HasConsent: consent}
		r.Certificate = trusttest.Must(certs.Parse(f.policeAnchor().Certificate))
		r.ID = "police"
		r.Name = name
		r.Authority = policeCode
		r.Types = []string{otherType}
		r.Formats = []string{"HT1"}
		r.StatusCoverage = list.CoverageLog
		return r
	}
	good := newRow("上海市公安局", withConsent)
	mostlyDeclined := []*enrol.Row{good}
	for range 12 {
		mostlyDeclined = append(mostlyDeclined, newRow("民政局", withoutConsent))
	}

	for _, step := range []struct {
		rows    []*enrol.Row
		flag    string
		exit    int
		want    string
		granted bool
	}{
		{[]*enrol.Row{newRow(good.Name, withoutConsent)}, " --yes", cli.ExitCouldNotRun, "no row has consent", false},
		{[]*enrol.Row{good, newRow("??", withConsent)}, " --yes", cli.ExitRefused, "nothing was imported", false},
		{[]*enrol.Row{good}, "", cli.ExitCouldNotRun, "--yes", false},
		{[]*enrol.Row{good}, " --yes", cli.ExitOK, "gains", true},
		{[]*enrol.Row{good}, "", cli.ExitOK, "nothing to change", true},
		{mostlyDeclined, "", cli.ExitOK, "skipped row 12 \"民政局\": no consent and 2 more", true},
		{mostlyDeclined, "", cli.ExitOK, "enter yes in the consent column", true},
	} {
		if err := os.WriteFile("rows.csv", enrol.EncodeSheet(step.rows, i18n.EN), 0o600); err != nil {
			t.Fatal(err)
		}

		f.runAndExpect(step.exit, "anchor import --dir sh rows.csv"+step.flag, step.want)
		granted := strings.Contains(f.mustRun("anchor list --dir sh --output json"), otherType)
		if granted != step.granted {
			t.Errorf("after %q: the type is granted: %t, want %t", step.want, granted, step.granted)
		}
	}
}
