//go:build integration

package province

import (
	"os"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/registry/list"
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
	f.run(0, "show --dir sh", "Not published", "key compromised since")
	f.run(0, publish, "key compromised since")
	f.inForce(3, list.Withdrawn)
	f.run(0, "show --dir sh", "The draft is in force")
}

func TestPublishWaitsForALongCount(t *testing.T) {
	f := newCluster(t, 1)
	f.change(func() { f.counting = 20 })
	f.run(0, publish+" --wait 1ms", "waiting for the cluster to count the status log")
	f.inForce(1, list.Granted)
}

func TestPublishWithTwoOfficers(t *testing.T) {
	f := newCluster(t, 2)
	f.run(2, publish+first, "1 of 2 signatures")
	f.run(2, publish+first, "has already signed")
	f.run(0, publish+second)

	// Access needs no officer, and does not wait for the list that is being signed.
	f.run(0, addWang, "wang.profile")
	f.run(0, publish, `+ access of "wang"`, "In force: trust list 1")
	f.run(2, publish+first)
	f.run(0, "access add --dir sh zhao --holders")
	f.run(2, publish+first)
	if !f.admits(1, "zhao") {
		t.Error("access waits for the second officer")
	}

	// The second officer must not complete a list that lacks the withdrawal.
	f.run(0, withdraw, "lacks this change")
	f.run(2, publish+second, "this replaces trust list 2", "1 of 2 signatures")
	f.inForce(1, list.Granted)
	f.run(0, publish+first, "key compromised since")
	f.inForce(2, list.Withdrawn)
}

func TestPublishFailsWhileANodeDiffers(t *testing.T) {
	f := newCluster(t, 1)
	f.change(func() { f.nodes[1].down = true })
	f.run(3, publish, f.urls[1]+" did not confirm")
	f.inForce(1, list.Granted)
	f.change(func() {
		f.nodes[1].down = false
		f.nodes[0].restart = []string{"records"}
	})

	f.run(2, publish, "needs a restart to apply records")
	if !f.admits(1, "li") {
		t.Error("the node that came back lacks the settings")
	}

	f.inForce(1, list.Granted)
}

func TestPublishFailsWhileAMirrorDiffers(t *testing.T) {
	f := newCluster(t, 1)
	f.change(func() {
		f.mirrors = []api.SettingsPeer{{Name: "pudong", Mirror: true, LastContact: cli.Now(), Following: true}}
	})

	f.run(0, publish, "with its next report")
	f.change(func() { f.mirrors[0].Following = false })
	f.run(2, publish, "the mirror pudong keeps earlier access")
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

func TestPublishNamesStaleBundles(t *testing.T) {
	f := newCluster(t, 1)
	write := func(settings string) {
		if err := os.WriteFile("sh/settings.yaml", []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.run(0, "node add --dir sh pudong https://10.31.5.1:8100 --mirror")
	f.run(0, publish)
	write("api: {allow: [10.31.0.0/16]}\n")
	f.run(0, publish)
	f.run(0, "pack --dir sh")
	write("api: {allow: [10.32.0.0/16]}\nnodes: {all: {log: {level: debug}}}\n")
	f.run(2, publish, "node.yaml of node-1;", "hutong province pack", "hutong node install")
	f.run(0, "show --dir sh", "node.yaml of node-1")
	f.run(0, "pack --dir sh")
	f.run(0, publish)
}

func TestPublishAsksForThePassphraseFirst(t *testing.T) {
	f := newCluster(t, 1)
	passphrase := os.Getenv(keyfile.PassphraseVariable)
	for range 2 { // with the settings, and the list alone
		t.Setenv(keyfile.PassphraseVariable, "")
		f.run(3, "publish --dir sh", keyfile.PassphraseVariable)
		t.Setenv(keyfile.PassphraseVariable, passphrase)
		f.run(0, publish)
	}
}

func TestUnknownTypeAdvisesJoin(t *testing.T) {
	newCluster(t, 1).run(
		3,
		"anchor import --dir sh police/issuer.json --type 机动车驾驶证",
		"no credential type is named",
		"`hutong province join`",
	)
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
	f.run(
		1,
		"publish --dir old --yes --settings-only",
		"has province settings 2, which this key directory did not publish",
	)
	f.run(3, "publish --dir old --settings-only --overwrite-settings", "These entries will be in force")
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
	f.run(2, publish+first+" --out 2.json", "trust list 2 lacks signatures")
	f.run(2, "publish 2.json", "trust list 2 lacks signatures")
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

// A key directory cannot tell a file that was never sent from one that the cluster has lost.
func TestPublishAfterAnUnsentFirstFile(t *testing.T) {
	const discard = "discard --dir sh --never-published"

	for name, remedy := range map[string][]string{"send": {"publish 1.json"}, "drop": {discard, discard}} {
		t.Run(name, func(t *testing.T) {
			f := newCluster(t, 1)
			f.run(2, publish+" --out 1.json")
			f.run(2, publish+" --out 2.json")
			f.run(1, "publish 2.json --dir sh", "send the first file", "--never-published")
			f.run(1, publish, "send the first file", "--never-published")

			for _, command := range remedy {
				f.run(0, command)
			}

			f.run(0, publish, "In force")
		})
	}
}

func TestPublishOfAFileComparesTheDraft(t *testing.T) {
	for _, change := range []string{withdraw, addWang} {
		t.Run(change, func(t *testing.T) {
			f := newCluster(t, 1)
			f.run(2, publish+" --out 1.json")
			f.run(0, "publish 1.json --dir sh")
			f.run(0, change)
			f.run(2, "publish 1.json --dir sh", "the draft has changes that the file lacks")
		})
	}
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
	f.run(0, "access list --dir sh", "in force", "removed at the nodes", "not published yet")
	f.run(0, publish, `"zhao" leaves the draft`)

	f.run(0, "access remove --dir sh li", "--operator --out hutong.profile")
	f.run(1, "access remove --dir sh unpublished", "which needs no token")
	f.run(0, publish)
	if f.admits(0, "unpublished") {
		t.Error("publish did not take the entry away")
	}
}

func TestDraftCommandsSayWhatToType(t *testing.T) {
	f := newCluster(t, 1)
	for line, want := range map[string]string{
		"set colour":                                       "there are second-officer",
		"set counter --type " + licence:                    "needs --field",
		"set open --above 3":                               "does not belong",
		"set code":                                         "needs --",
		"anchor change police":                             "say what changes",
		"anchor change police --withdraw":                  "--reason",
		"anchor change police --grant --name x":            "a command of its own",
		"anchor import police/issuer.json --renews police": "is for a certificate",
	} {
		f.run(3, line+" --dir sh", want)
	}

	f.run(0, "anchor import --dir sh police/issuer.json", "status key")
	f.run(0, "set --dir sh counter --field 准驾车型 --type "+licence, "hutong province publish")
	f.run(0, "show --dir sh --offline", "a verdict carries 准驾车型")
	f.run(0, addWang)
	f.run(3, "access add --dir sh wang --holders", "choose another name")
}
