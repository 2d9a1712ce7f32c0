//go:build integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// servicePage is the script around the commands of docs/operate/operations.md: what comes before them, and the unit's own command.
const servicePage = `
base SH
code 0 hutong national init --dir national 国家政务服务平台
code 0 hutong province init --dir shanghai 310000 --nodes 1 --base-port $SH
code 0 hutong national admit --dir national shanghai/request.json
code 0 hutong national sign --dir national --key national/keys/national-1.pem --yes
code 0 hutong national sign --dir national --key national/keys/national-2.pem --yes
code 0 hutong province join --dir shanghai national/national.json
mkdir etc var run
cd shanghai
exec bash -e ../pack.sh
cd ..
cp shanghai/node-1.tar node-1.tar
rm shanghai
env HUTONG_PASSPHRASE=
env PATH=$WORK/bin:$PATH
stdin passphrase
exec bash -e install.sh
stdout 'node.yaml can be used: node 310000-1'
! stdout 'not checked|warning'
exec hutong node run --config etc/hutong/node.yaml &node&
code 0 hutong status --node $SH_API --wait 60s
code 0 hutong national sign --dir national national/national.json --node $SH_API
exists var/hutong/data/identity.json

# A file that is missing, and one that others can read, are both named.
rm etc/hutong/node-1/cluster-key.pem
chmod 644 etc/hutong/keys/head.pem
code 3 hutong node run --config etc/hutong/node.yaml --check
stderr 'node-1/cluster-key.pem: no such file'
stderr 'chmod 600 .*keys/head.pem'
chmod 600 etc/hutong/keys/head.pem
rm run/passphrase
code 3 hutong node run --config etc/hutong/node.yaml --check
stderr 'passphrase: no such file'
kill -INT node
wait node
-- passphrase --
a passphrase of the tests
`

// TestServicePage follows the systemd section of docs/operate/operations.md in a temporary directory and runs the unit's command.
func TestServicePage(t *testing.T) {
	t.Parallel()
	tier.Need(t, "bash")
	page, err := os.ReadFile("../../docs/operate/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## systemd\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := pageBlock.FindAllStringSubmatch(section, -1)
	if len(blocks) != 2 {
		t.Fatalf("%d blocks of commands in the section on systemd, want one for each machine", len(blocks))
	}
	here := strings.NewReplacer("/run/hutong", "$WORK/run",
		"/etc/hutong", "$WORK/etc/hutong", "/var/lib/hutong", "$WORK/var/hutong", `'s|`, `"s|`, `|'`, `|"`)
	var script strings.Builder
	fmt.Fprintf(&script, "%s-- pack.sh --\n%s-- install.sh --\n%s", servicePage, here.Replace(blocks[0][2]), here.Replace(blocks[1][2]))
	file := filepath.Join(t.TempDir(), "service.txtar")
	if err := os.WriteFile(file, []byte(script.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	testscript.RunT(atOnce{t}, testscript.Params{Files: []string{file}, RequireExplicitExec: true, Cmds: scriptCommands(), Setup: func(env *testscript.Env) error {
		env.Setenv("HUTONG_LANG", "en")
		// Stub out the commands that would change the machine.
		bin := filepath.Join(env.WorkDir, "bin")
		if err := os.Mkdir(bin, 0o700); err != nil {
			return err
		}
		for name, does := range map[string]string{
			"hutong-passphrase": `umask 077; cat >"$WORK/run/passphrase"`, "useradd": "", "chown": "", "systemctl": "", "runuser": `shift 3; exec "$@"`,
		} {
			if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+does+"\n"), 0o700); err != nil {
				return err
			}
		}
		return setup(env)
	}})
}

// Without a container engine, the test script reports that it was skipped and succeeds, and help still works.
func TestDeployScripts(t *testing.T) {
	tier.Need(t, "bash")
	dir := t.TempDir()
	// This docker always fails, as it does without an engine.
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"test.sh"}, 0, `NO DOCKER ENGINE: the Compose federation was not tried`},
		{[]string{"up.sh", filepath.Join(dir, "made")}, 1, `no Docker engine answers`},
		{[]string{"up.sh", "down", filepath.Join(dir, "none")}, 1, `has no compose.env`},
		{[]string{"up.sh", "--help"}, 0, `takes it down|removes containers`},
	} {
		c := exec.CommandContext(t.Context(), "bash", append([]string{filepath.Join("../../deploy/compose", test.args[0])}, test.args[1:]...)...)
		c.Env = append(os.Environ(), "PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"))
		out, err := c.CombinedOutput()
		if code := exitOf(err); code != test.code || !regexp.MustCompile(test.says).Match(out) {
			t.Errorf("%q = %d and\n%s\nwant %d and %q", test.args, code, out, test.code, test.says)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "made")); err == nil {
		t.Error("without an engine up.sh made a directory")
	}
}
