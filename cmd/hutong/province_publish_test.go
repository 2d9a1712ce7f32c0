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
	f.runWantExit(cli.ExitCouldNotRun, "publish --dir sh", "--yes")
	f.mustRun(publish, "In force: trust list 1")
	f.publishNationalList()
	f.mustRun(publish, "imported national list 2", "only the dates change")
	f.mustRun(withdrawPolice)
	f.mustRun("show --dir sh", "Unpublished changes", "key compromised since")
	f.mustRun(publish, "key compromised since")
	f.assertListAndPoliceStatus(3, list.Withdrawn)
	f.mustRun("show --dir sh", "The draft is in force")
}

func TestPublishIsNotStoppedByFaultySettings(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	f.mustRun(withdrawPolice)
	if err := os.WriteFile("sh/settings.yaml", []byte("nonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	f.runWantExit(cli.ExitCouldNotRun, publish, "settings.yaml")
	f.assertListAndPoliceStatus(2, list.Withdrawn)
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
	f.runWantExit(cli.ExitRefused, "publish --dir old --yes --settings-only",
		"has province settings 2, which this key directory did not publish")
	f.runWantExit(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"These entries will be in force")
	f.runWantExit(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"This removes all tokens")
	f.mustRun(withdrawPolice)
	f.mustRun(publish)
	f.runWantExit(cli.ExitRefused, "publish --dir old --yes", "have trust list 2", "discard --restore")

	// Without a network, each attempt raises the copy's numbers, at last above those of the nodes.
	for range 3 {
		f.runWantExit(exitStepRemains, "publish --dir old --yes --settings-only --out old.json")
		f.runWantExit(cli.ExitRefused, "publish old.json", "discard --restore")
	}

	f.mustRun("discard --dir old --restore")
	f.mustRun("publish --dir old --yes")
	f.assertListAndPoliceStatus(3, list.Withdrawn)
	if !f.nodeAdmits(0, "wang") {
		t.Error("the old copy took access away")
	}
}

func TestPublishAfterARestore(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	f.mustRun(withdrawPolice)
	f.mustRun(publish)
	f.withLock(func() {
		f.lists = f.lists[:1]
		f.restoredAt = cli.Now()
	})

	f.mustRun(publish, "The cluster was restored", `"li" (operator`, "province settings 2")
	f.assertListAndPoliceStatus(2, list.Withdrawn)
}

func TestPublishWithoutANetwork(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.runWantExit(exitStepRemains, publish+" --out 1.json", "not in force yet", "hutong province publish 1.json")
	f.mustRun("publish 1.json")

	// A list that left half signed may be completed elsewhere, so the next one has another number.
	f.runWantExit(exitStepRemains, publish+withFirstKey+" --out 2.json", "trust list 2 needs more signatures")
	f.runWantExit(exitStepRemains, "publish 2.json", "trust list 2 needs more signatures")
	f.runWantExit(exitStepRemains, "publish 2.json --yes --out 2.json"+withSecondKey,
		"Compared with trust list 1", "2 of 2 signatures")
	f.mustRun("publish 2.json")
	f.mustRun(withdrawPolice)
	f.runWantExit(exitStepRemains, publish+" --out 3.json", "trust list 3 of")
	f.mustRun("discard --dir sh --never-published")
	f.runWantExit(exitStepRemains, publish+" --out 3.json", "trust list 3 of")
	f.mustRun("publish 3.json")
	f.assertListAndPoliceStatus(3, list.Withdrawn)
	f.runWantExit(cli.ExitRefused, "discard --dir sh --never-published", "trust list 3 is in force")
	f.runWantExit(cli.ExitRefused, "publish 2.json", "older than what the nodes have")
	f.mustRun(publish)
	f.assertListAndPoliceStatus(4, list.Withdrawn)
	f.runWantExit(cli.ExitRefused, "discard --dir sh --never-published", "trust list 4 is in force")
}

// A key directory without a network does not learn that the second officer has completed its list.
func TestPublishSettingsAfterAListWasCompletedElsewhere(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.runWantExit(exitStepRemains, publish+withFirstKey)
	f.mustRun(publish + withSecondKey)
	f.runWantExit(exitStepRemains, publish+withFirstKey+" --out 2.json")
	f.mustRun("publish 2.json --yes" + withSecondKey)

	f.mustRun(addAccessForWang)
	f.runWantExit(exitStepRemains, publish+" --settings-only --out access.json")
	f.mustRun("publish access.json", "In force: trust list 2")
	if !f.nodeAdmits(1, "wang") {
		t.Error("the settings are not in force")
	}

	// A later list is still sent.
	f.mustRun(withdrawPolice)
	f.runWantExit(exitStepRemains, publish+withFirstKey+" --out 3.json")
	f.mustRun("publish 3.json --yes" + withSecondKey)
	f.mustRun("publish 3.json")
	f.assertListAndPoliceStatus(3, list.Withdrawn)
	f.runWantExit(cli.ExitRefused, "publish access.json", "older than what the nodes have")
}

func TestAccessRemove(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(addAccessForWang)
	f.mustRun("access add --dir sh zhao --holders")
	f.mustRun(publish)
	f.mustRun("access add --dir sh unpublished --holders")
	f.mustRun("access remove --dir sh wang", f.urls[1]+` refuses "wang"`)
	if f.nodeAdmits(1, "wang") {
		t.Error("access remove: wang is still admitted")
	}

	if f.nodeAdmits(1, "unpublished") {
		t.Error("access remove: an unrelated draft entry was published")
	}

	f.runWantExit(cli.ExitCouldNotRun, "access remove --dir sh nobody", "no entry has this name")

	// Without the directory, which learns of it later.
	f.withLock(func() { f.nodes[1].down = true })
	f.runWantExit(cli.ExitCouldNotRun, "access remove zhao", "repeat this command")
	f.withLock(func() { f.nodes[1].down = false })
	f.mustRun("access list --dir sh", "in force", "removed on the nodes", "not published yet")
	if out := f.mustRun("access list --dir sh ZHAO", `"zhao"`); strings.Contains(out, `"li"`) {
		t.Errorf("access list ZHAO = %s, want only zhao", out)
	}

	f.mustRun(publish, `"zhao" has been dropped from the draft`)

	f.mustRun("access remove --dir sh li", "--operator --out hutong.profile")
	f.runWantExit(cli.ExitRefused, "access remove --dir sh unpublished", "which needs no token")
	f.mustRun(publish)
	if f.nodeAdmits(0, "unpublished") {
		t.Error("publish did not take the entry away")
	}
}

// publish refuses a list whose subject key the nodes have not installed, and settings that the
// nodes reject as a lockout stay unpublished.
func TestPublishHoldsBackWhatWouldStopANode(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)

	f.withLock(func() { f.keys = []trust.Digest{f.listInForce().SubjectKeyDigest} })
	f.mustRun("key rotate subject --dir sh")
	f.runWantExit(cli.ExitRefused, publish, "install the bundles with `hutong node install`, then publish again")
	f.assertListAndPoliceStatus(1, list.Granted)
	f.mustRun(publish + " --before-install")
	f.assertListAndPoliceStatus(2, list.Granted)

	f.withLock(func() { f.locksOut = true })
	f.mustRun(addAccessForWang)
	f.runWantExit(cli.ExitRefused, publish+" --settings-only", "locks-out")
	f.mustRun("access list --dir sh", "not published yet")
}

func TestKeyDropClosesAStatusKey(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publish)
	policeStatusKey := func() list.StatusKey { return f.policeAnchor().StatusKeys[0] }
	drop := "key drop --dir sh " + policeStatusKey().Key.ID().String()

	f.runWantExit(cli.ExitCouldNotRun, drop, "--until")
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
	good := newRow("上海市公安局", true)

	for _, step := range []struct {
		rows    []*enrol.Row
		flag    string
		exit    int
		want    string
		granted bool
	}{
		{[]*enrol.Row{newRow(good.Name, false)}, " --yes", 3, "no row has consent", false},
		{[]*enrol.Row{good, newRow("??", true)}, " --yes", 1, "nothing was imported", false},
		{[]*enrol.Row{good}, "", 3, "--yes", false},
		{[]*enrol.Row{good}, " --yes", 0, "gains", true},
		{[]*enrol.Row{good}, "", 0, "nothing to change", true},
	} {
		if err := os.WriteFile("rows.csv", enrol.EncodeSheet(step.rows, i18n.EN), 0o600); err != nil {
			t.Fatal(err)
		}

		f.runWantExit(step.exit, "anchor import --dir sh rows.csv"+step.flag, step.want)
		granted := strings.Contains(f.mustRun("anchor list --dir sh --output json"), otherType)
		if granted != step.granted {
			t.Errorf("after %q: the type is granted: %t, want %t", step.want, granted, step.granted)
		}
	}
}
