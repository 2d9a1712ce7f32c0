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

	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const assessmentPage = "../../docs/operate/assessment.md"

// The manual's recipe for a cryptography assessment works: after its commands, `hutong assess`
// reports only the missing hardware device, and later reports each tampering. The assertions are in
// testdata/assess.txtar. This function puts the page's Nth block of commands or output in place of
// "step N", and the unit's ExecStartPre in place of "before-start", and runs the script.
func TestAssessmentRecipe(t *testing.T) {
	t.Parallel()
	tier.RequireTool(t, "openssl")
	tier.RequireTool(t, "tshark")
	if err := exec.Command(tier.RequireTool(t, "tcpdump"), "-i", "lo", "-d", "tcp").Run(); err != nil {
		tier.SkipOrFail(t, "the right to capture: "+err.Error())
	}

	script := string(trusttest.Must(os.ReadFile("testdata/assess.txtar")))
	base := freeBasePort(t.Fatalf, 3)
	for i, block := range pageBlock.FindAllStringSubmatch(string(trusttest.Must(os.ReadFile(assessmentPage))), -1) {
		language, content := block[1], block[2]
		commands := regexp.MustCompile(`(?m)^(hutong|sed) `).ReplaceAllString(content, "exec $0")
		if language == "text" {
			commands = "stdout '" + strings.ReplaceAll(outputPattern(content).String(), "\n", `\n`) + "'\n"
		}

		script = strings.ReplaceAll(script, fmt.Sprintf("\nstep %d\n", i+1), "\n"+commands)
	}

	script = strings.ReplaceAll(script, "before-start",
		"exec "+readUnit(t, "../../deploy/hutong-verify.conf")["Service.ExecStartPre"][0])
	changes := []string{
		"export ", "env ",
		"--roles all", "--roles all &\neventually 0 hutong keys report --socket keyserver.sock",
		"--host 10.31.0.1,10.31.0.2,10.31.0.3", fmt.Sprint("--base-port ", base),
		"/etc/hutong-release", "release",
		"/usr/bin/hutong", "program",
		"/usr/local/libexec/hutong-verifier", "hutong",
		"exec hutong assess", "code 1 hutong assess --config sh1/node.yaml",
		"exec hutong keys passphrase", "stdin $WORK/credentials/keyserver-passphrase\nexec hutong keys passphrase",
		"PORTS", fmt.Sprintf("port %d or port %d", base+1, base+1001),
		"SIGN.SH", trusttest.Must(filepath.Abs("../../deploy/release/sign.sh")),
	}
	file := filepath.Join(t.TempDir(), "assess.txtar")
	if err := os.WriteFile(file, []byte(strings.NewReplacer(changes...).Replace(script)), 0o600); err != nil {
		t.Fatal(err)
	}

	params := testscript.Params{Files: []string{file}, Cmds: scriptCommands(), Setup: setUpMinimalScript}
	testscript.RunT(sequentialT{t}, params)
}
