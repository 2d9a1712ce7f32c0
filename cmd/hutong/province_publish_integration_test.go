//go:build integration

package main

import (
	"os"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/registry/list"
)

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
		t.Error("the node that came back is missing the settings")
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
	f.run(2, publish, "mirror pudong still has outdated access entries")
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
	passphrase := os.Getenv(keyfile.PassphraseEnvVar)
	for range 2 { // with the settings, and the list alone
		t.Setenv(keyfile.PassphraseEnvVar, "")
		f.run(3, "publish --dir sh", keyfile.PassphraseEnvVar)
		t.Setenv(keyfile.PassphraseEnvVar, passphrase)
		f.run(0, publish)
	}
}

func TestUnknownTypeAdvisesJoin(t *testing.T) {
	newCluster(t, 1).run(3, "anchor import --dir sh police/issuer.json --type 机动车驾驶证", "no credential type is named",
		"`hutong province join`")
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
			f.run(2, "publish 1.json --dir sh", "the draft has changes that are not in the file")
		})
	}
}

func TestDraftCommandsSayWhatToType(t *testing.T) {
	f := newCluster(t, 1)
	for line, want := range map[string]string{
		"set colour":                                       "valid settings: second-officer",
		"set counter --type " + licence:                    "requires --field",
		"set open --above 3":                               "does not apply",
		"set code":                                         "requires --",
		"anchor change police":                             "no change specified",
		"anchor change police --withdraw":                  "--reason",
		"anchor change police --grant --name x":            "use separate commands",
		"anchor import police/issuer.json --renews police": "applies only to a certificate",
	} {
		f.run(3, line+" --dir sh", want)
	}

	f.run(0, "anchor import --dir sh police/issuer.json", "status key")
	f.run(0, "set --dir sh counter --field 准驾车型 --type "+licence, "hutong province publish")
	f.run(0, "show --dir sh --offline", "a verdict includes 准驾车型")
	f.run(0, addWang)
	f.run(3, "access add --dir sh wang --holders", "choose another name")
}

func TestPublishWithTwoOfficers(t *testing.T) {
	f := newCluster(t, 2)
	f.run(2, publish+first, "1 of 2 signatures")
	f.run(2, publish+first, "has already signed")
	f.run(0, publish+second)

	// Access needs no officer, and does not wait for the list that is being signed.
	f.run(0, addWang, "wang.profile")
	f.run(0, publish, `+ access for "wang"`, "In force: trust list 1")
	f.run(2, publish+first)
	f.run(0, "access add --dir sh zhao --holders")
	f.run(2, publish+first)
	if !f.admits(1, "zhao") {
		t.Error("access waits for the second officer")
	}

	// The second officer must not complete a list that is missing the withdrawal.
	f.run(0, withdraw, "does not include this change")
	f.run(2, publish+second, "this replaces trust list 2", "1 of 2 signatures")
	f.inForce(1, list.Granted)
	f.run(0, publish+first, "key compromised since")
	f.inForce(2, list.Withdrawn)
}
