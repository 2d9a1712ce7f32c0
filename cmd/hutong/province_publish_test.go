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
	publish  = "publish --dir sh --yes"
	first    = " --key sh/keys/list-1.pem"
	second   = " --key sh/keys/list-2.pem"
	withdraw = "anchor change --dir sh police --withdraw --reason stolen --compromised-since 2026-01-01 --last-trusted 0"
	addWang  = "access add --dir sh wang --authority " + policeCode
)

func TestPublishSignsWhatTheDraftChanges(t *testing.T) {
	f := newCluster(t, 1)
	f.run(3, "publish --dir sh", "--yes")
	f.run(0, publish, "In force: trust list 1")
	f.nextNational()
	f.run(0, publish, "imported national list 2", "only the dates change")
	f.run(0, withdraw)
	f.run(0, "show --dir sh", "Unpublished changes", "key compromised since")
	f.run(0, publish, "key compromised since")
	f.inForce(3, list.Withdrawn)
	f.run(0, "show --dir sh", "The draft is in force")
}

func TestPublishIsNotStoppedByFaultySettings(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	f.run(0, withdraw)
	if err := os.WriteFile("sh/settings.yaml", []byte("nonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	f.run(3, publish, "settings.yaml")
	f.inForce(2, list.Withdrawn)
}

func TestPublishFromAnOldCopy(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	if err := os.CopyFS("old", os.DirFS("sh")); err != nil {
		t.Fatal(err)
	}

	for _, file := range []string{"keys/config.pem", "keys/list-1.pem", "keys/list-2.pem", "access.yaml"} {
		if err := os.Chmod("old/"+file, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.run(0, addWang)
	f.run(0, publish)
	f.run(1, "publish --dir old --yes --settings-only",
		"has province settings 2, which this key directory did not publish")
	f.run(3, "publish --dir old --settings-only --overwrite-settings", "These entries will be in force")
	f.run(3, "publish --dir old --settings-only --overwrite-settings", "This removes all tokens")
	f.run(0, withdraw)
	f.run(0, publish)
	f.run(1, "publish --dir old --yes", "have trust list 2", "discard --restore")

	// Without a network, each attempt raises the copy's numbers, at last above those of the nodes.
	for range 3 {
		f.run(2, "publish --dir old --yes --settings-only --out old.json")
		f.run(1, "publish old.json", "discard --restore")
	}

	f.run(0, "discard --dir old --restore")
	f.run(0, "publish --dir old --yes")
	f.inForce(3, list.Withdrawn)
	if !f.admits(0, "wang") {
		t.Error("the old copy took access away")
	}
}

func TestPublishAfterARestore(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	f.run(0, withdraw)
	f.run(0, publish)
	f.change(func() {
		f.lists = f.lists[:1]
		f.restored = cli.Now()
	})

	f.run(0, publish, "The cluster was restored", `"li" (operator`, "province settings 2")
	f.inForce(2, list.Withdrawn)
}

func TestPublishWithoutANetwork(t *testing.T) {
	f := newCluster(t, 2)
	f.run(2, publish+" --out 1.json", "not in force yet", "hutong province publish 1.json")
	f.run(0, "publish 1.json")

	// A list that left half signed may be completed elsewhere, so the next one has another number.
	f.run(2, publish+first+" --out 2.json", "trust list 2 needs more signatures")
	f.run(2, "publish 2.json", "trust list 2 needs more signatures")
	f.run(2, "publish 2.json --yes --out 2.json"+second, "Compared with trust list 1", "2 of 2 signatures")
	f.run(0, "publish 2.json")
	f.run(0, withdraw)
	f.run(2, publish+" --out 3.json", "trust list 3 of")
	f.run(0, "discard --dir sh --never-published")
	f.run(2, publish+" --out 3.json", "trust list 3 of")
	f.run(0, "publish 3.json")
	f.inForce(3, list.Withdrawn)
	f.run(1, "discard --dir sh --never-published", "trust list 3 is in force")
	f.run(1, "publish 2.json", "older than what the nodes have")
	f.run(0, publish)
	f.inForce(4, list.Withdrawn)
	f.run(1, "discard --dir sh --never-published", "trust list 4 is in force")
}

// A key directory without a network does not learn that the second officer has completed its list.
func TestPublishSettingsAfterAListWasCompletedElsewhere(t *testing.T) {
	f := newCluster(t, 2)
	f.run(2, publish+first)
	f.run(0, publish+second)
	f.run(2, publish+first+" --out 2.json")
	f.run(0, "publish 2.json --yes"+second)

	f.run(0, addWang)
	f.run(2, publish+" --settings-only --out access.json")
	f.run(0, "publish access.json", "In force: trust list 2")
	if !f.admits(1, "wang") {
		t.Error("the settings are not in force")
	}

	// A later list is still sent.
	f.run(0, withdraw)
	f.run(2, publish+first+" --out 3.json")
	f.run(0, "publish 3.json --yes"+second)
	f.run(0, "publish 3.json")
	f.inForce(3, list.Withdrawn)
	f.run(1, "publish access.json", "older than what the nodes have")
}

func TestAccessRemove(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, addWang)
	f.run(0, "access add --dir sh zhao --holders")
	f.run(0, publish)
	f.run(0, "access add --dir sh unpublished --holders")
	f.run(0, "access remove --dir sh wang", f.urls[1]+` refuses "wang"`)
	if f.admits(1, "wang") || f.admits(1, "unpublished") {
		t.Error("access remove did not remove the entry, or published another")
	}

	f.run(3, "access remove --dir sh nobody", "no entry has this name")

	// Without the directory, which learns of it later.
	f.change(func() { f.nodes[1].down = true })
	f.run(3, "access remove zhao", "repeat this command")
	f.change(func() { f.nodes[1].down = false })
	f.run(0, "access list --dir sh", "in force", "removed on the nodes", "not published yet")
	if out := f.run(0, "access list --dir sh ZHAO", `"zhao"`); strings.Contains(out, `"li"`) {
		t.Errorf("access list ZHAO = %s, want only zhao", out)
	}

	f.run(0, publish, `"zhao" has been dropped from the draft`)

	f.run(0, "access remove --dir sh li", "--operator --out hutong.profile")
	f.run(1, "access remove --dir sh unpublished", "which needs no token")
	f.run(0, publish)
	if f.admits(0, "unpublished") {
		t.Error("publish did not take the entry away")
	}
}

func TestPublishHoldsBackWhatWouldStopANode(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)

	f.change(func() { f.keys = []trust.Digest{f.list().SubjectKeyDigest} })
	f.run(0, "key rotate subject --dir sh")
	f.run(1, publish, "install the bundles with `hutong node install`, then publish again")
	f.inForce(1, list.Granted)
	f.run(0, publish+" --before-install")
	f.inForce(2, list.Granted)

	f.change(func() { f.locksOut = true })
	f.run(0, addWang)
	f.run(1, publish+" --settings-only", "locks-out")
	f.run(0, "access list --dir sh", "not published yet")
}

func TestKeyDropClosesAStatusKey(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	ofPolice := func() list.StatusKey { return f.police().StatusKeys[0] }
	drop := "key drop --dir sh " + ofPolice().Key.ID().String()

	f.run(3, drop, "--until")
	for _, test := range []struct {
		until string
		want  uint64
	}{{"now", nextPosition}, {"3", 3}} {
		f.run(0, drop+" --until "+test.until)
		f.run(0, publish)
		if got := ofPolice(); got.Until == nil || *got.Until != test.want {
			t.Errorf("the key after --until %s = %+v, want it closed at %d", test.until, got, test.want)
		}
	}
}

func TestSheetIsImportedWholeOrNotAtAll(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	const otherType = "11100000000013127D001"
	row := func(name string, consent bool) *enrol.Row {
		r := &enrol.Row{HasConsent: consent}
		r.Certificate = trusttest.Must(certs.Parse(f.police().Certificate))
		r.ID = "police"
		r.Name = name
		r.Authority = policeCode
		r.Types = []string{otherType}
		r.Formats = []string{"HT1"}
		r.StatusCoverage = list.CoverageLog
		return r
	}
	good := row("上海市公安局", true)

	for _, step := range []struct {
		rows    []*enrol.Row
		flag    string
		exit    int
		want    string
		granted bool
	}{
		{[]*enrol.Row{row(good.Name, false)}, " --yes", 3, "no row has consent", false},
		{[]*enrol.Row{good, row("??", true)}, " --yes", 1, "nothing was imported", false},
		{[]*enrol.Row{good}, "", 3, "--yes", false},
		{[]*enrol.Row{good}, " --yes", 0, "gains", true},
		{[]*enrol.Row{good}, "", 0, "nothing to change", true},
	} {
		if err := os.WriteFile("rows.csv", enrol.EncodeSheet(step.rows, i18n.EN), 0o600); err != nil {
			t.Fatal(err)
		}

		f.run(step.exit, "anchor import --dir sh rows.csv"+step.flag, step.want)
		granted := strings.Contains(f.run(0, "anchor list --dir sh --output json"), otherType)
		if granted != step.granted {
			t.Errorf("after %q: the type is granted: %t, want %t", step.want, granted, step.granted)
		}
	}
}
