//go:build integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// Without a container engine, the test script reports that it was skipped and succeeds, and help
// still works.
func TestDeployScripts(t *testing.T) {
	tier.RequireTool(t, "bash")
	dir := t.TempDir()

	// This docker always fails, as it does without an engine.
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		args       []string
		code       int
		wantOutput string
	}{
		{[]string{"test.sh"}, 0, `NO DOCKER ENGINE: the Compose federation was not tested`},
		{[]string{"up.sh", filepath.Join(dir, "made")}, 1, `cannot connect to a Docker engine`},
		{[]string{"up.sh", "down", filepath.Join(dir, "none")}, 1, `has no compose.env`},
		{[]string{"up.sh", "--help"}, 0, `takes it down|removes containers`},
	} {
		c := exec.CommandContext(t.Context(), "bash",
			append([]string{filepath.Join("../../deploy/compose", test.args[0])}, test.args[1:]...)...)
		c.Env = append(os.Environ(), "PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"))
		out, err := c.CombinedOutput()
		if code := exitCodeOf(err); code != test.code || !regexp.MustCompile(test.wantOutput).Match(out) {
			t.Errorf("%q = %d and\n%s\nwant %d and %q", test.args, code, out, test.code, test.wantOutput)
		}
	}

	if _, err := os.Stat(filepath.Join(dir, "made")); err == nil {
		t.Error("without an engine up.sh made a directory")
	}
}
