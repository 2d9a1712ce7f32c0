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
	f := newFakeCluster(t, oneOfficer)
	f.withLock(func() { f.nodes[1].down = true })
	f.runWantExit(cli.ExitCouldNotRun, publish, f.urls[1]+" did not confirm")
	f.assertListAndPoliceStatus(1, list.Granted)
	f.withLock(func() {
		f.nodes[1].down = false
		f.nodes[0].needsRestartFor = []string{"records"}
	})

	f.runWantExit(exitStepRemains, publish, "needs a restart to apply records")
	if !f.nodeAdmits(1, "li") {
		t.Error("the node that came back is missing the settings")
	}

	f.assertListAndPoliceStatus(1, list.Granted)
}

func TestPublishFailsWhileAMirrorDiffers(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.withLock(func() {
		f.mirrors = []api.SettingsPeer{{Name: "pudong", Mirror: true, LastContact: cli.Now(), Following: true}}
	})

	f.mustRun(publish, "with its next report")
	f.withLock(func() { f.mirrors[0].Following = false })
	f.runWantExit(exitStepRemains, publish, "mirror pudong still has outdated access entries")
}

func TestPublishNamesStaleBundles(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	writeSettings := func(settings string) {
		if err := os.WriteFile("sh/settings.yaml", []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.mustRun("node add --dir sh pudong https://10.31.5.1:8100 --mirror")
	f.mustRun(publish)
	writeSettings("api: {allow: [10.31.0.0/16]}\n")
	f.mustRun(publish)
	f.mustRun("pack --dir sh")
	writeSettings("api: {allow: [10.32.0.0/16]}\nnodes: {all: {log: {level: debug}}}\n")
	f.runWantExit(exitStepRemains, publish, "node.yaml of node-1;", "hutong province pack", "hutong node install")
	f.mustRun("show --dir sh", "node.yaml of node-1")
	f.mustRun("pack --dir sh")
	f.mustRun(publish)
}

func TestPublishAsksForThePassphraseFirst(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	passphrase := os.Getenv(keyfile.PassphraseEnvVar)
	for range 2 { // with the settings, and the list alone
		t.Setenv(keyfile.PassphraseEnvVar, "")
		f.runWantExit(cli.ExitCouldNotRun, "publish --dir sh", keyfile.PassphraseEnvVar)
		t.Setenv(keyfile.PassphraseEnvVar, passphrase)
		f.mustRun(publish)
	}
}

func TestUnknownTypeAdvisesJoin(t *testing.T) {
	newFakeCluster(t, oneOfficer).runWantExit(cli.ExitCouldNotRun, "anchor import --dir sh police/issuer.json --type 机动车驾驶证",
		"no credential type is named",
		"`hutong province join`")
}

// A key directory cannot tell a file that was never sent from one that the cluster has lost.
func TestPublishAfterAnUnsentFirstFile(t *testing.T) {
	const discard = "discard --dir sh --never-published"

	for name, remedy := range map[string][]string{"send": {"publish 1.json"}, "drop": {discard, discard}} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, oneOfficer)
			f.runWantExit(exitStepRemains, publish+" --out 1.json")
			f.runWantExit(exitStepRemains, publish+" --out 2.json")
			f.runWantExit(cli.ExitRefused, "publish 2.json --dir sh", "send the first file", "--never-published")
			f.runWantExit(cli.ExitRefused, publish, "send the first file", "--never-published")

			for _, command := range remedy {
				f.mustRun(command)
			}

			f.mustRun(publish, "In force")
		})
	}
}

func TestPublishOfAFileComparesTheDraft(t *testing.T) {
	for _, change := range []string{withdrawPolice, addAccessForWang} {
		t.Run(change, func(t *testing.T) {
			f := newFakeCluster(t, oneOfficer)
			f.runWantExit(exitStepRemains, publish+" --out 1.json")
			f.mustRun("publish 1.json --dir sh")
			f.mustRun(change)
			f.runWantExit(exitStepRemains, "publish 1.json --dir sh", "the draft has changes that are not in the file")
		})
	}
}

func TestDraftCommandsSayWhatToType(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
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
		f.runWantExit(cli.ExitCouldNotRun, line+" --dir sh", want)
	}

	f.mustRun("anchor import --dir sh police/issuer.json", "status key")
	f.mustRun("set --dir sh counter --field 准驾车型 --type "+licence, "hutong province publish")
	f.mustRun("show --dir sh --offline", "a verdict includes 准驾车型")
	f.mustRun(addAccessForWang)
	f.runWantExit(cli.ExitCouldNotRun, "access add --dir sh wang --holders", "choose another name")
}

func TestPublishWithTwoOfficers(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.runWantExit(exitStepRemains, publish+withFirstKey, "1 of 2 signatures")
	f.runWantExit(exitStepRemains, publish+withFirstKey, "has already signed")
	f.mustRun(publish + withSecondKey)

	// Access needs no officer, and does not wait for the list that is being signed.
	f.mustRun(addAccessForWang, "wang.profile")
	f.mustRun(publish, `+ access for "wang"`, "In force: trust list 1")
	f.runWantExit(exitStepRemains, publish+withFirstKey)
	f.mustRun("access add --dir sh zhao --holders")
	f.runWantExit(exitStepRemains, publish+withFirstKey)
	if !f.nodeAdmits(1, "zhao") {
		t.Error("access waits for the second officer")
	}

	// The second officer must not complete a list that is missing the withdrawal.
	f.mustRun(withdrawPolice, "does not include this change")
	f.runWantExit(exitStepRemains, publish+withSecondKey, "this replaces trust list 2", "1 of 2 signatures")
	f.assertListAndPoliceStatus(1, list.Granted)
	f.mustRun(publish+withFirstKey, "key compromised since")
	f.assertListAndPoliceStatus(2, list.Withdrawn)
}
