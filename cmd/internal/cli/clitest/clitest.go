// Package clitest runs a single command inside a test, without building the program. The tests of
// the whole program are in cmd/hutong.
package clitest

import (
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// Run runs a command line in English, with c as the only command of hutong, and returns the exit
// code. It never reads the saved profile of the person who runs the tests.
func Run(c *cobra.Command, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return cli.Run(cli.Root(c), append([]string{"--lang=en"}, args...), stdin, stdout, stderr)
}

// init runs before any test, so that a test can still save a profile of its own. Scripts run copies
// of the test binary under other names, and set the profile directory for those copies themselves.
func init() {
	if strings.HasSuffix(strings.TrimSuffix(os.Args[0], ".exe"), ".test") {
		// Setenv cannot fail, because the name is valid.
		_ = os.Setenv("XDG_CONFIG_HOME", filepath.Join(os.TempDir(), "hutong-no-profile-"+rand.Text()))
	}
}

// AssertFitsScreen fails the test for each line that is wider than the screen.
func AssertFitsScreen(t *testing.T, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if n := cli.DisplayWidth(strings.TrimSuffix(line, "\n")); n > cli.ScreenWidth {
			t.Errorf("line is %d columns wide, must be at most %d: %q", n, cli.ScreenWidth, line)
		}
	}
}
