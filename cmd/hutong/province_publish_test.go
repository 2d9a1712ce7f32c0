package main

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	publishDraft          = "publish --dir sh --yes"
	withFirstKey          = " --key sh/keys/list-1.pem"
	withSecondKey         = " --key sh/keys/list-2.pem"
	withdrawPoliceInDraft = "anchor change --dir sh police --withdraw --reason 密钥失窃 --compromised-since 2026-01-01 --last-trusted 0"
	addWangToDraft        = "access add --dir sh wang --authority " + policeCode
)

// `province publish` needs confirmation, shows what changes, and signs a new trust list each time:
// the first list, a renewal, and one that withdraws the police's stolen key. The strings after each
// command must appear in its output.
func TestPublishSignsWhatTheDraftChanges(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.assertCommand(cli.ExitCouldNotRun, "publish --dir sh", "--yes")
	f.assertCommand(cli.ExitOK, publishDraft, "In force: trust list 1")
	f.publishNationalList()
	f.assertCommand(cli.ExitOK, publishDraft, "imported national list 2", "only the dates change")
	f.mustRun(withdrawPoliceInDraft)
	f.assertCommand(cli.ExitOK, "show --dir sh", "Unpublished changes", "key compromised since")
	f.assertCommand(cli.ExitOK, publishDraft, "key compromised since")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.assertCommand(cli.ExitOK, "show --dir sh", "The draft is in force")
}

// The police was enrolled when listing was optional. The next `province publish` sets the day from which
// it must list its licences, and later runs keep that day.
func TestPublishSchedulesListing(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	trustList := trusttest.Must(province.Load("sh")).TrustList
	for i := range trustList.Draft.Anchors {
		trustList.Draft.Anchors[i].StatusCoverage.PositiveSince = 0
	}

	if err := trustList.SetApprovalThreshold(0, cli.Now()); err != nil { // saves the draft
		t.Fatal(err)
	}

	earliestStart := cli.Now() + 32*trusttest.Day
	f.assertCommand(cli.ExitOK, publishDraft, "has not listed is indeterminate")
	published := trusttest.Must(province.Load("sh")).TrustList.LastPublished()
	got := list.PositiveSince(published.Anchors, policeCode)
	if got < earliestStart || got > cli.Now()+32*trusttest.Day {
		t.Errorf("PositiveSince(police) = %s, want 32 days from now", got)
	}

	f.assertCommand(cli.ExitOK, publishDraft, "only the dates change")
}

// A mistake in settings.yaml must not delay an urgent withdrawal. `province publish` reports the
// file and exits with an error, but still puts trust list 2, which withdraws the police, in force.
func TestPublishIsNotStoppedByFaultySettings(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)
	f.mustRun(withdrawPoliceInDraft)
	if err := os.WriteFile("sh/settings.yaml", []byte("nonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	f.assertCommand(cli.ExitCouldNotRun, publishDraft, "settings.yaml")
	f.assertListInForce(wantList{number: 2, police: list.Withdrawn})
}

// An outdated copy of the key directory cannot publish until it has been restored from the nodes.
func TestPublishFromAnOldCopy(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)
	if err := os.CopyFS("old", os.DirFS("sh")); err != nil {
		t.Fatal(err)
	}

	for _, file := range []string{"keys/config.pem", "keys/list-1.pem", "keys/list-2.pem", "access.yaml"} {
		if err := os.Chmod("old/"+file, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.mustRun(addWangToDraft)
	f.mustRun(publishDraft)
	f.assertCommand(cli.ExitRefused, "publish --dir old --yes --settings-only",
		"has province settings 2, which this key directory did not publish")
	f.assertCommand(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"These entries will be in force")
	f.assertCommand(cli.ExitCouldNotRun, "publish --dir old --settings-only --overwrite-settings",
		"This removes all tokens")
	f.mustRun(withdrawPoliceInDraft)
	f.mustRun(publishDraft)
	f.assertCommand(cli.ExitRefused, "publish --dir old --yes", "have trust list 2", "discard --restore")

	// Without a network, each attempt raises the copy's numbers, at last above those of the nodes.
	for range 3 {
		f.assertCommand(exitStepRemains, "publish --dir old --yes --settings-only --out old.json")
		f.assertCommand(cli.ExitRefused, "publish old.json", "discard --restore")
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
	f.mustRun(publishDraft)
	f.mustRun(withdrawPoliceInDraft)
	f.mustRun(publishDraft)
	f.withLock(func() {
		f.lists = f.lists[:1]
		f.restoredAt = cli.Now()
	})

	f.assertCommand(cli.ExitOK, publishDraft, "The cluster was restored", `"li" (operator`, "province settings 2")
	f.assertListInForce(wantList{number: 2, police: list.Withdrawn})
}

// publish --out writes a file, which a second officer can sign and which is sent later. A list can
// be discarded only until it is in force, and an outdated file is refused.
func TestPublishWithoutANetwork(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.assertCommand(exitStepRemains, publishDraft+" --out 1.json", "not in force yet", "hutong province publish 1.json")
	f.mustRun("publish 1.json")

	// A list that left half signed may be completed elsewhere, so the next one has another number.
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey+" --out 2.json", "trust list 2 needs more signatures")
	f.assertCommand(exitStepRemains, "publish 2.json", "trust list 2 needs more signatures")
	f.assertCommand(exitStepRemains, "publish 2.json --yes --out 2.json"+withSecondKey,
		"Compared with trust list 1", "2 of 2 signatures")
	f.mustRun("publish 2.json")
	f.mustRun(withdrawPoliceInDraft)
	f.assertCommand(exitStepRemains, publishDraft+" --out 3.json", "trust list 3 of")
	f.mustRun("discard --dir sh --never-published")
	f.assertCommand(exitStepRemains, publishDraft+" --out 3.json", "trust list 3 of")
	f.mustRun("publish 3.json")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.assertCommand(cli.ExitRefused, "discard --dir sh --never-published", "trust list 3 is in force")
	f.assertCommand(cli.ExitRefused, "publish 2.json", "older than what the nodes have")
	f.mustRun(publishDraft)
	f.assertListInForce(wantList{number: 4, police: list.Withdrawn})
	f.assertCommand(cli.ExitRefused, "discard --dir sh --never-published", "trust list 4 is in force")
}

// A key directory without a network does not learn that the second officer has completed its list.
// A settings file that it writes afterwards must still be accepted, until a later list is in force.
func TestPublishSettingsAfterAListWasCompletedElsewhere(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey)
	f.mustRun(publishDraft + withSecondKey)
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey+" --out 2.json")
	f.mustRun("publish 2.json --yes" + withSecondKey)

	f.mustRun(addWangToDraft)
	f.assertCommand(exitStepRemains, publishDraft+" --settings-only --out access.json")
	f.assertCommand(cli.ExitOK, "publish access.json", "In force: trust list 2")
	if !f.nodeAdmits(secondNode, "wang") {
		t.Error("the settings are not in force")
	}

	// A later list is still sent.
	f.mustRun(withdrawPoliceInDraft)
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey+" --out 3.json")
	f.mustRun("publish 3.json --yes" + withSecondKey)
	f.mustRun("publish 3.json")
	f.assertListInForce(wantList{number: 3, police: list.Withdrawn})
	f.assertCommand(cli.ExitRefused, "publish access.json", "older than what the nodes have")
}

// `access remove` takes effect on the nodes at once, without publishing the rest of the draft. The
// commands use the token of the operator li, so after li's removal only publish can remove an
// entry.
func TestAccessRemove(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(addWangToDraft)
	f.mustRun("access add --dir sh zhao --holders")
	f.mustRun(publishDraft)
	f.mustRun("access add --dir sh unpublished --holders")
	f.assertCommand(cli.ExitOK, "access remove --dir sh wang", f.urls[secondNode]+` refuses "wang"`)
	if f.nodeAdmits(secondNode, "wang") {
		t.Error("access remove: wang is still admitted")
	}

	if f.nodeAdmits(secondNode, "unpublished") {
		t.Error("access remove: an unrelated draft entry was published")
	}

	f.assertCommand(cli.ExitCouldNotRun, "access remove --dir sh nobody", "no entry has this name")

	// Without the directory, which learns of it later.
	f.withLock(func() { f.nodes[secondNode].down = true })
	f.assertCommand(cli.ExitCouldNotRun, "access remove zhao", "repeat this command")
	f.withLock(func() { f.nodes[secondNode].down = false })
	f.assertCommand(cli.ExitOK, "access list --dir sh", "in force", "removed on the nodes", "not published yet")
	if out := f.assertCommand(cli.ExitOK, "access list --dir sh ZHAO", `"zhao"`); strings.Contains(out, `"li"`) {
		t.Errorf("access list ZHAO = %s, want only zhao", out)
	}

	f.assertCommand(cli.ExitOK, publishDraft, `"zhao" has been dropped from the draft`)

	f.assertCommand(cli.ExitOK, "access remove --dir sh li", "--operator --out hutong.profile")
	f.assertCommand(cli.ExitRefused, "access remove --dir sh unpublished", "which needs no token")
	f.mustRun(publishDraft)
	if f.nodeAdmits(firstNode, "unpublished") {
		t.Error("publish did not take the entry away")
	}
}

// publish refuses a list whose subject key the nodes have not installed, and settings that the
// nodes reject as a lockout stay unpublished. f.keys are the subject keys that the nodes report as
// installed.
func TestPublishHoldsBackWhatWouldStopANode(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)

	f.withLock(func() { f.keys = []trust.Digest{f.listInForce().SubjectKeyDigest} })
	f.mustRun("key rotate subject --dir sh")
	f.assertCommand(cli.ExitRefused, publishDraft, "install the bundles with `hutong node install`, then publish again")
	f.assertListInForce(wantList{number: 1, police: list.Granted})
	f.mustRun(publishDraft + " --before-install")
	f.assertListInForce(wantList{number: 2, police: list.Granted})

	f.withLock(func() { f.locksOut = true })
	f.mustRun(addWangToDraft)
	f.assertCommand(cli.ExitRefused, publishDraft+" --settings-only", "locks-out")
	f.assertCommand(cli.ExitOK, "access list --dir sh", "not published yet")
}

// `key drop` requires the log position at which a status key ends. "now" stands for the next
// position that the cluster reports.
func TestKeyDropClosesAStatusKey(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)
	policeStatusKey := func() list.StatusKey { return f.policeAnchor().StatusKeys[0] }
	drop := "key drop --dir sh " + policeStatusKey().Key.ID().String()

	f.assertCommand(cli.ExitCouldNotRun, drop, "--until")
	for _, test := range []struct {
		until string
		want  uint64
	}{{"now", nextPosition}, {"3", 3}} {
		f.mustRun(drop + " --until " + test.until)
		f.mustRun(publishDraft)
		if got := policeStatusKey(); got.Until == nil || *got.Until != test.want {
			t.Errorf("the key after --until %s = %+v, want it closed at %d", test.until, got, test.want)
		}
	}
}

// A spreadsheet grants the police a second credential type. The steps run in order, and the draft
// changes only if a row has consent, no row is invalid (the name "??" is), and the import is
// confirmed.
func TestSheetIsImportedWholeOrNotAtAll(t *testing.T) {
	const withConsent, withoutConsent = true, false
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)
	const otherType = "11100000000013127D001"
	newRow := func(name string, consent bool) *enrol.Row {
		r := &enrol.Row{HasConsent: consent}
		r.Certificate = trusttest.Must(certs.Parse(f.policeAnchor().Certificate))
		r.ID = "police"
		r.Name = name
		r.Authority = policeCode
		r.Types = []string{otherType}
		r.Formats = []string{"HT1"}
		return r
	}
	good := newRow("上海市公安局", withConsent)
	mostlyDeclined := []*enrol.Row{good}
	for range 22 {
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
		{[]*enrol.Row{good}, " --yes", cli.ExitOK, "In force", true},
		{[]*enrol.Row{good}, "", cli.ExitOK, "nothing to change", true},
		{mostlyDeclined, "", cli.ExitIndeterminate, "and 2 more", true},
		{mostlyDeclined, "", cli.ExitIndeterminate, "with yes in the consent column", true},
	} {
		if err := os.WriteFile("rows.csv", enrol.EncodeSheet(step.rows, i18n.EN), 0o600); err != nil {
			t.Fatal(err)
		}

		f.assertCommand(step.exit, "enrol --dir sh rows.csv"+step.flag, step.want)
		granted := strings.Contains(f.mustRun("anchor list --dir sh --output json"), otherType)
		if granted != step.granted {
			t.Errorf("after %q: the type is granted: %t, want %t", step.want, granted, step.granted)
		}
	}
}
