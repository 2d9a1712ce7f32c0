//go:build release

package nodetest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

const repository = "../../.."

// nextRule is added to package state. Under the newest cluster version, apply rejects join tokens that last longer than an hour.
const nextRule = `package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

func init() {
	d := definitionOf(&AddToken{})
	d.checks = append(d.checks, func(m *Machine, _ store.Reader, body any) error {
		if c := body.(*AddToken); m.version == NewestClusterVersion && c.Expires > c.Now+3600 {
			return trust.Refuse(trust.BadToken, "the rule of the next release")
		}
		return nil
	})
}
`

// buildNextRelease builds a made-up release: this source with one more cluster version and nextRule.
func buildNextRelease(t *testing.T) string {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const versionFile = "consensus/state/version.go"
	source := string(trusttest.Must(os.ReadFile(filepath.Join(repository, versionFile))))
	raised := regexp.MustCompile(`(?m)^const NewestClusterVersion = \d+`).ReplaceAllString(source, "$0 + 1")
	if raised == source {
		t.Fatalf("%s does not declare NewestClusterVersion", versionFile)
	}
	overlay := fmt.Sprintf(`{"Replace": {%q: %q, "consensus/state/zz_next.go": %q}}`, versionFile, write("version.go", raised), write("rule.go", nextRule))
	return buildProgram(t, repository, "-overlay="+write("overlay.json", overlay))
}

// buildLastRelease builds the last tagged release before this commit. It skips the test if there is none.
func buildLastRelease(t *testing.T) string {
	tag, err := exec.Command("git", "describe", "--tags", "--abbrev=0", "--match", "v[0-9]*", "HEAD^").Output()
	if err != nil {
		t.Skip("no earlier release is tagged")
	}
	dir := t.TempDir()
	runIn(t, repository, "git", "archive", "-o", filepath.Join(dir, "source.tar"), strings.TrimSpace(string(tag)))
	runIn(t, dir, "tar", "-xf", "source.tar")
	return buildProgram(t, dir)
}

func buildProgram(t *testing.T, source string, flags ...string) string {
	path := filepath.Join(t.TempDir(), "hutong")
	runIn(t, source, "go", slices.Concat([]string{"build", "-ldflags=-s -w", "-o", path}, flags, []string{"./cmd/hutong"})...)
	return path
}

func runIn(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
