//go:build integration

package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/holdertest"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/tools/holder"
)

// TestScriptsWithAHolder repeats scripts with a key holder and without any passphrase.
func TestScriptsWithAHolder(t *testing.T) {
	t.Parallel()
	files := []string{"testdata/import-and-pack.txtar"}
	for _, name := range []string{
		"backup", "documents", "encryption-key", "issue", "recover", "rotate", "rotate-head",
		"stolen-status-key", "storage", "subject-key", "tlcp-request",
	} {
		files = append(files, "testdata/script/"+name+".txtar")
	}
	testscript.Run(t, testscript.Params{Files: files, Cmds: scriptCommands(), Setup: func(env *testscript.Env) error {
		err := setup(env)
		env.Setenv(keyfile.PassphraseVariable, "")
		env.Setenv(keyfile.HolderVariable, holdertest.Start(env.T().(testing.TB)).Socket)
		return err
	}})
}

func TestHolderProcess(t *testing.T) {
	mustRun(t, append(strings.Fields(readUnit(t, "../../deploy/hutong-keys.service")["Service.ExecStart"][0])[1:], "--help"))
	dir, passphrase := t.TempDir(), []byte(holdertest.Passphrase)
	if err := holder.Create(dir, passphrase); err != nil {
		t.Fatal(err)
	}
	h := localnet.NewHolder("hutong", dir, dir+"/socket", "all", passphrase)
	for range 2 {
		if err := errors.Join(h.Start(t.Context()), h.Guard.Holder.Ping(), h.Stop()); err != nil {
			t.Fatal(err)
		}
	}
}
