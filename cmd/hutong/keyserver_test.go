//go:build integration

package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/tools/keyserver"
)

// These command-line scripts, which check their own exit codes and output, must also pass when a
// key server protects the keys and no passphrase is set.
func TestScriptsWithAKeyServer(t *testing.T) {
	t.Parallel()
	files := []string{"testdata/import-and-pack.txtar"}
	for _, name := range []string{
		"backup", "documents", "encryption-key", "issue", "recover", "rotate", "rotate-head",
		"stolen-status-key", "storage", "subject-key", "tlcp-request",
	} {
		files = append(files, "testdata/script/"+name+".txtar")
	}

	testscript.Run(t, testscript.Params{
		Files: files,
		Cmds:  scriptCommands(),
		Setup: func(env *testscript.Env) error {
			err := setUpScript(env)
			env.Setenv(keyfile.PassphraseEnvVar, "")
			env.Setenv(keyfile.KeyServerEnvVar, keyservertest.Start(env.T().(testing.TB)).Socket)
			return err
		},
	})
}

// The program accepts the key server unit's command line, and a key server process can be
// restarted.
func TestKeyServerProcess(t *testing.T) {
	execStart := readUnit(t, "../../deploy/hutong-keys.service")["Service.ExecStart"][0]
	assertHutongSucceeds(t, append(strings.Fields(execStart)[1:], "--help"))

	dir := t.TempDir()
	passphrase := []byte(keyservertest.Passphrase)
	if err := keyserver.Create(dir, passphrase); err != nil {
		t.Fatal(err)
	}

	h := localnet.NewKeyServer("hutong", dir, dir+"/socket", "all", passphrase)
	for range 2 {
		if err := errors.Join(h.Start(t.Context()), h.Protector.KeyServer.Ping(), h.Stop()); err != nil {
			t.Fatal(err)
		}
	}
}
