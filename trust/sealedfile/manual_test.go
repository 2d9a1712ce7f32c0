//go:build integration

package sealedfile

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The program in the manual builds in a separate module, and gives the answers of `hutong verify`.
func TestManualsProgramAgreesWithCommand(t *testing.T) {
	const module = "github.com/hutong-project/hutong"
	root := trusttest.Must(filepath.Abs("../.."))
	readSource := func(name string) string { return string(trusttest.Must(os.ReadFile(filepath.Join(root, name)))) }
	dir := t.TempDir()
	writeFile := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	// The module starts from Hutong's requirements, so that nothing has to be downloaded.
	writeFile("go.mod", strings.Replace(readSource("go.mod"), module, "example.com/check", 1)+
		fmt.Sprintf("require %s v0.0.0\nreplace %[1]s => %q\n", module, root))
	writeFile("go.sum", readSource("go.sum"))
	goBlock := regexp.MustCompile("(?s)```go\n(.*?)```")
	writeFile("main.go", goBlock.FindStringSubmatch(readSource("docs/reference/offline.md"))[1])
	program := buildProgram(t, dir)

	hutong := os.Getenv("HUTONG_BINARY")
	if hutong == "" {
		hutong = buildProgram(t, filepath.Join(root, "cmd/hutong"))
	}

	for _, file := range newSampleFiles(t, ofdtest.NewAuthority(t, "")) {
		writeFile(file.name, string(file.content))
		path := filepath.Join(dir, file.name)
		outcome := strings.Fields(string(trusttest.Must(exec.Command(program, path).Output())))[0]
		if Outcome(outcome) != file.wantOutcome {
			t.Errorf("%s: the program printed %q, want %q", file.name, outcome, file.wantOutcome)
		}

		verify := exec.Command(hutong, "verify", path)
		verify.Env = []string{"HUTONG_LANG=en", "HOME=" + dir}
		output, _ := verify.CombinedOutput() // without a node, the exit code is never 0
		wantHeadline := strings.ToUpper(strings.ReplaceAll(outcome, "-", " "))
		if !strings.HasPrefix(string(output), wantHeadline) {
			t.Errorf("%s: hutong verify printed %q, want the headline %s", file.name, output, wantHeadline)
		}
	}
}

func buildProgram(t *testing.T, dir string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "program")
	output, err := exec.Command("go", "-C", dir, "build", "-buildvcs=false", "-o", path).CombinedOutput()
	if err != nil {
		t.Fatalf("building %s: %v\n%s", dir, err, output)
	}

	return path
}
