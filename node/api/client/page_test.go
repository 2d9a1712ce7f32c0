package client_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestProgramsOfThePage builds the programs of docs/integrate/go.md in a module of their own, and runs them against a node and its export.
func TestProgramsOfThePage(t *testing.T) {
	tier.Integration.Require(t)
	root := trusttest.Must(filepath.Abs("../../.."))
	read := func(name string) string { return string(trusttest.Must(os.ReadFile(filepath.Join(root, name)))) }
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("docs/integrate/go.md"), -1)
	if len(programs) != 2 {
		t.Fatalf("the page has %d programs, want 2", len(programs))
	}
	// The requirements spare a download. The replacements are left out, because they do not reach an importer.
	const library = "github.com/hutong-project/hutong"
	mod := regexp.MustCompile(`(?m)^(module|replace|tool) .*`).ReplaceAllString(read("go.mod"), "")
	files := map[string]string{
		"go.mod":          "module example.com/counter\n" + mod + "\nrequire " + library + " v0.0.0\nreplace " + library + " => " + strconv.Quote(root) + "\n",
		"go.sum":          read("go.sum"),
		"online/main.go":  programs[0][1],
		"offline/main.go": programs[1][1],
	}
	dir := t.TempDir()
	for name, text := range files {
		if lines := len(regexp.MustCompile(`(?m)^.+$`).FindAllString(text, -1)); strings.HasSuffix(name, ".go") && lines > 20 {
			t.Errorf("%s has %d lines that are not blank, want at most 20", name, lines)
		}
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	run := func(input []byte, program string, args ...string) string {
		t.Helper()
		c := exec.CommandContext(t.Context(), program, args...)
		c.Dir, c.Stdin, c.Env = dir, bytes.NewReader(input), append(os.Environ(), "GOWORK=off")
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("running %s: %v\n%s", program, err, out)
		}
		return string(out)
	}
	run(nil, "go", "build", "-buildvcs=false", "-o", "bin/", "./...")

	n := startNode()
	defer n.stop()
	c := connect(t, n.address)
	var export bytes.Buffer
	trusttest.Must(c.Export(t.Context(), n.operatorToken, &export))
	pin := trusttest.Must(c.Node(t.Context())).National.Digest.String()
	for credential, want := range map[string]string{n.credential: "valid\n", "a shopping list": "not-read\n"} {
		if got := run(nil, filepath.Join(dir, "bin/online"), n.address, credential); got != want {
			t.Errorf("online(%.15q) = %q, want %q", credential, got, want)
		}
		if got := run(export.Bytes(), filepath.Join(dir, "bin/offline"), pin, credential); got != want {
			t.Errorf("offline(%.15q) = %q, want %q", credential, got, want)
		}
	}
}
