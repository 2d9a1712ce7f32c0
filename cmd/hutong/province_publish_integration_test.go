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

// publish does not report success while a node is down or needs a restart. Repeating it delivers
// the settings, which give access to the operator li, without signing a second list.
func TestPublishFailsWhileANodeDiffers(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.withLock(func() { f.nodes[secondNode].down = true })
	f.assertCommand(cli.ExitCouldNotRun, publishDraft, f.urls[secondNode]+" did not confirm")
	f.assertListInForce(wantList{number: 1, police: list.Granted})
	f.withLock(func() {
		f.nodes[secondNode].down = false
		f.nodes[firstNode].needsRestartFor = []string{"records"}
	})

	f.assertCommand(exitStepRemains, publishDraft, "needs a restart to apply records")
	if !f.nodeAdmits(secondNode, "li") {
		t.Error("the node that came back is missing the settings")
	}

	f.assertListInForce(wantList{number: 1, police: list.Granted})
}

// A mirror with outdated settings keeps publish from succeeding, unless it follows the settings by
// itself.
func TestPublishFailsWhileAMirrorDiffers(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.withLock(func() {
		f.mirrors = []api.SettingsPeer{{Name: "pudong", Mirror: true, LastContact: cli.Now(), Following: true}}
	})

	f.assertCommand(cli.ExitOK, publishDraft, "with its next report")
	f.withLock(func() { f.mirrors[0].Following = false })
	f.assertCommand(exitStepRemains, publishDraft, "mirror pudong still has outdated access entries")
}

// A shared setting needs only publish. A setting that changes node.yaml leaves a step to do until
// the bundles are packed again.
func TestPublishNamesStaleBundles(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	writeSettings := func(settings string) {
		if err := os.WriteFile("sh/settings.yaml", []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f.mustRun("node add --dir sh pudong https://10.31.5.1:8100 --mirror")
	f.mustRun(publishDraft)
	writeSettings("api: {allow: [10.31.0.0/16]}\n")
	f.mustRun(publishDraft)
	f.mustRun("pack --dir sh")
	writeSettings("api: {allow: [10.32.0.0/16]}\nnodes: {all: {log: {level: debug}}}\n")
	f.assertCommand(exitStepRemains, publishDraft,
		"bundle of node-1;", "hutong province pack", "hutong node install")
	f.assertCommand(cli.ExitOK, "show --dir sh", "bundle of node-1")
	f.mustRun("pack --dir sh")
	f.mustRun(publishDraft)
}

// Without a passphrase and without --yes, publish complains about the passphrase.
func TestPublishAsksForThePassphraseFirst(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	passphrase := os.Getenv(keyfile.PassphraseEnvVar)
	for range 2 { // with the settings, and the list alone
		t.Setenv(keyfile.PassphraseEnvVar, "")
		f.assertCommand(cli.ExitCouldNotRun, "publish --dir sh", keyfile.PassphraseEnvVar)
		t.Setenv(keyfile.PassphraseEnvVar, passphrase)
		f.mustRun(publishDraft)
	}
}

// If the key directory's national list has no credential type of a given name, the error advises
// `province join`, which imports a newer list.
func TestUnknownTypeAdvisesJoin(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.assertCommand(cli.ExitCouldNotRun, "anchor import --dir sh police/issuer.json --type 机动车驾驶证",
		"no credential type is named",
		"`hutong province join`")
}

// Two publications are signed into files, and neither is sent. The key directory cannot tell this
// from a cluster that has lost its data, so publishing is refused until the first file is sent or
// both are discarded.
func TestPublishAfterAnUnsentFirstFile(t *testing.T) {
	const discard = "discard --dir sh --never-published"

	for name, remedy := range map[string][]string{"send": {"publish 1.json"}, "drop": {discard, discard}} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, oneOfficer)
			f.assertCommand(exitStepRemains, publishDraft+" --out 1.json")
			f.assertCommand(exitStepRemains, publishDraft+" --out 2.json")
			f.assertCommand(cli.ExitRefused, "publish 2.json --dir sh", "send the first file", "--never-published")
			f.assertCommand(cli.ExitRefused, publishDraft, "send the first file", "--never-published")

			for _, command := range remedy {
				f.mustRun(command)
			}

			f.assertCommand(cli.ExitOK, publishDraft, "In force")
		})
	}
}

// A publication is signed into a file and sent. If the draft then changes, sending the file again
// must report that it is missing those changes.
func TestPublishOfAFileComparesTheDraft(t *testing.T) {
	for _, change := range []string{withdrawPoliceInDraft, addWangToDraft} {
		t.Run(change, func(t *testing.T) {
			f := newFakeCluster(t, oneOfficer)
			f.assertCommand(exitStepRemains, publishDraft+" --out 1.json")
			f.mustRun("publish 1.json --dir sh")
			f.mustRun(change)
			f.assertCommand(exitStepRemains, "publish 1.json --dir sh",
				"the draft has changes that are not in the file")
		})
	}
}

// Each incomplete or contradictory `hutong province` command fails with the given hint. Correct
// commands print their effect or the next step.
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
		f.assertCommand(cli.ExitCouldNotRun, line+" --dir sh", want)
	}

	f.assertCommand(cli.ExitOK, "anchor import --dir sh police/issuer.json", "status key")
	f.assertCommand(cli.ExitOK, "set --dir sh counter --field 准驾车型 --type "+licence, "hutong province publish")
	f.assertCommand(cli.ExitOK, "show --dir sh --offline", "a verdict includes 准驾车型")
	f.mustRun(addWangToDraft)
	f.assertCommand(cli.ExitCouldNotRun, "access add --dir sh wang --holders", "choose another name")
}

// With two officers, `province publish` puts a trust list in force only after both keys have signed
// it. The strings after each command must appear in its output.
func TestPublishWithTwoOfficers(t *testing.T) {
	f := newFakeCluster(t, twoOfficers)
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey, "1 of 2 signatures")
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey, "has already signed")
	f.mustRun(publishDraft + withSecondKey)

	// Access needs no officer, and does not wait for the list that is being signed.
	f.assertCommand(cli.ExitOK, addWangToDraft, "wang.profile")
	f.assertCommand(cli.ExitOK, publishDraft, `+ access for "wang"`, "In force: trust list 1")
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey)
	f.mustRun("access add --dir sh zhao --holders")
	f.assertCommand(exitStepRemains, publishDraft+withFirstKey)
	if !f.nodeAdmits(secondNode, "zhao") {
		t.Error("access waits for the second officer")
	}

	// The second officer must not complete a list that is missing the withdrawal.
	f.assertCommand(cli.ExitOK, withdrawPoliceInDraft, "does not include this change")
	f.assertCommand(exitStepRemains, publishDraft+withSecondKey, "this replaces trust list 2", "1 of 2 signatures")
	f.assertListInForce(wantList{number: 1, police: list.Granted})
	f.assertCommand(cli.ExitOK, publishDraft+withFirstKey, "key compromised since")
	f.assertListInForce(wantList{number: 2, police: list.Withdrawn})
}
