//go:build integration

package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// Commands for a stopped node refuse to run as root if another user owns the data directory.
func TestStoppedNodeWantsItsUser(t *testing.T) {
	if os.Geteuid() != 0 {
		tier.SkipOrFail(t, "root, to change the owner of files")
	}

	text, err := os.ReadFile("../../configs/node.yaml")
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	file := filepath.Join(dir, "node.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := os.Chown(dir, 54321, 54321); err != nil {
		t.Fatal(err)
	}

	for _, args := range []string{
		"backup restore " + file,
		"cluster recover --inspect",
		"cluster recover --lost shanghai-2,shanghai-3",
		"node compact",
	} {
		var errs strings.Builder
		code := cli.Run(
			newRootCommand(),
			append(strings.Fields(args), "--config", file),
			strings.NewReader(""),
			io.Discard,
			&errs,
		)
		if code != cli.ExitCouldNotRun || !strings.Contains(errs.String(), "runuser -u 54321 --") {
			t.Errorf("hutong %s = %d, %q, want %d and runuser", args, code, errs.String(), cli.ExitCouldNotRun)
		}
	}

	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%d files in the directory, %v, want the configuration alone", len(left), err)
	}
}
