package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/consensus/consensustest/slow"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/keyholder/holdertest"
)

// TestScriptsWithAHolder repeats scripts with a key holder and without any passphrase.
func TestScriptsWithAHolder(t *testing.T) {
	if !slow.Enabled() {
		t.Skip("needs HUTONG_SLOW=1")
	}
	files := []string{"testdata/import-and-pack.txtar"}
	for _, name := range []string{
		"compaction", "documents", "encryption-key", "issue", "network-key", "partner", "recover", "rotate", "rotate-head", "sign-elsewhere",
		"snapshot", "status-list", "stolen-status-key", "storage", "subject-key",
	} {
		files = append(files, "testdata/script/"+name+".txtar")
	}
	testscript.Run(t, testscript.Params{Files: files, Cmds: scriptCommands(), Condition: condition, Setup: func(env *testscript.Env) error {
		err := setup(env)
		env.Setenv(keyfile.PassphraseVariable, "")
		env.Setenv(keyfile.HolderVariable, holdertest.Start(env.T().(testing.TB)).Socket)
		return err
	}})
}
