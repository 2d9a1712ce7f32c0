package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const assessmentPage = "../../docs/secure/assessment.md"

// TestAssessmentRecipe runs testdata/assess.txtar. It replaces "step N" by the page's commands, and "before-start" by the ExecStartPre.
func TestAssessmentRecipe(t *testing.T) {
	tier.Integration.Require(t)
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs openssl")
	}
	script, base := string(trusttest.Must(os.ReadFile("testdata/assess.txtar"))), freeBase(t.Fatalf, 3)
	for i, block := range pageBlock.FindAllStringSubmatch(string(trusttest.Must(os.ReadFile(assessmentPage))), -1) {
		commands := regexp.MustCompile(`(?m)^(hutong|sed) `).ReplaceAllString(block[2], "exec $0")
		script = strings.ReplaceAll(script, fmt.Sprintf("\nstep %d\n", i+1), "\n"+commands)
	}
	script = strings.ReplaceAll(script, "before-start", "exec "+readUnit(t, "../../deploy/hutong-verify.conf")["Service.ExecStartPre"][0])
	changes := []string{
		"export ", "env ", "--roles all", "--roles all &\neventually 0 hutong keys report --socket holder.sock",
		"--host 10.31.0.1,10.31.0.2,10.31.0.3", fmt.Sprint("--base-port ", base), "10.31.0.1:8101", fmt.Sprint("127.0.0.1:", base+1001),
		"--out packed", "--out packed --node-data-dir data --node-key-holder s", "/etc/hutong-release", "release", "/usr/bin/hutong", "program",
		"/usr/local/libexec/hutong-verifier", "hutong", "exec hutong assess", "code 1 hutong assess --config packed/node-1/node.yaml",
		"exec hutong keys passphrase", "stdin credentials/holder-passphrase\nexec hutong keys passphrase",
		"PORTS", fmt.Sprintf("port %d or port %d", base+1, base+1001), "SIGN.SH", trusttest.Must(filepath.Abs("../../deploy/release/sign.sh")),
	}
	if exec.Command("sh", "-c", "command -v tshark && tcpdump -i lo -d tcp").Run() != nil {
		t.Log("no capture: it needs tshark, tcpdump and the right to capture")
		changes = append(changes, " --capture node.pcap", "", "[capture]", "#")
	}
	file := filepath.Join(t.TempDir(), "assess.txtar")
	if err := os.WriteFile(file, []byte(strings.NewReplacer(append(changes, "[capture]", "")...).Replace(script)), 0o600); err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{Files: []string{file}, Cmds: scriptCommands(), Setup: english})
}

// The commands and settings in the page's table and in the report's remedies exist.
func TestAssessmentNamesWhatExists(t *testing.T) {
	var text []byte
	for _, file := range append(trusttest.Must(filepath.Glob("../internal/assess/*.go")), "../internal/assess/items.txt") {
		text = append(text, trusttest.Must(os.ReadFile(file))...)
	}
	commands := regexp.MustCompile(`hutong((?: [a-z][a-z-]+)+)((?: --[a-z-]+| [A-Z]+)*)`).FindAllStringSubmatch(string(text), -1)
	settings := regexp.MustCompile("`(\\w+\\.\\w+)`").FindAllStringSubmatch(string(text), -1)
	if len(commands) < 30 || len(settings) < 15 {
		t.Fatalf("found only %d commands and %d settings", len(commands), len(settings))
	}
	for _, m := range commands {
		c, rest, err := rootCommand().Find(strings.Fields(m[1]))
		if err != nil || len(rest) > 0 || slices.ContainsFunc(strings.Fields(m[2]), func(f string) bool { return f[0] == '-' && c.Flag(f[2:]) == nil }) {
			t.Errorf("%s does not exist", m[0])
		}
	}
	for _, m := range settings {
		section := reflect.TypeFor[config.Config]()
		for name := range strings.SplitSeq(m[1], ".") {
			field, ok := section.FieldByNameFunc(func(f string) bool { return strings.EqualFold(f, name) })
			if !ok {
				t.Fatalf("%s does not exist", m[0])
			}
			if section = field.Type; section.Kind() == reflect.Pointer {
				section = section.Elem()
			}
		}
	}
}
