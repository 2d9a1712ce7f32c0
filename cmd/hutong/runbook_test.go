package main

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// noProfile is a value of XDG_CONFIG_HOME that hides the profile of the person who runs the tests.
var noProfile = filepath.Join(os.TempDir(), "hutong-no-profile-"+rand.Text())

// mustFindInFile returns the first group of each match in a file of the repository. It fails the
// test if nothing matches.
func mustFindInFile(t *testing.T, path, pattern string) (found []string) {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		found = append(found, string(m[1]))
	}

	if len(found) == 0 {
		t.Fatalf("%s has no match for %s (error: %v)", path, pattern, err)
	}

	return found
}

func TestRunbookCoversAlertsAndExitCodes(t *testing.T) {
	for _, alert := range mustFindInFile(t, "deploy/prometheus/rules.yml", `alert: (\w+)`) {
		mustFindInFile(t, "docs/operate/runbook.md", "(`"+alert+"`)")
	}

	for _, code := range mustFindInFile(t, "consensus/internal/replica/stop.go", `Exit\w+ += (\d+)`) {
		mustFindInFile(t, "docs/operate/runbook.md", `(\| exit code `+code+` \|)`)
	}
}

// The commands are parsed and not run: beyond TestTextsNameWhatExists, they must be complete.
// TestChinesePages checks that the Chinese pages have the same ones.
func TestRunbookCommandsParse(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", noProfile)
	t.Setenv("HUTONG_NODE", "http://127.0.0.1:1")
	for _, page := range []string{"docs/operate/runbook.md", "docs/reference/backup.md"} {
		for _, line := range mustFindInFile(t, page, "(?:`|-- )hutong ([^`\n]+)") {
			if err := parseCommandLine(line); err != nil {
				t.Errorf("%s: hutong %s: %v", page, line, err)
			}
		}
	}

	for _, line := range []string{
		"cluster mend",
		"status --mend",
		"province node remove",
		"province key rotate",
		"query status",
	} {
		if parseCommandLine(line) == nil {
			t.Errorf("hutong %s parses, want an error", line)
		}
	}
}

func parseCommandLine(line string) error {
	c, rest, err := newRootCommand().Find(strings.Fields(line))
	if err != nil {
		return err
	}

	if err := c.ParseFlags(rest); err != nil {
		return err
	}

	if isGroup(c) && c.Flags().NArg() > 0 {
		return errors.New("unknown subcommand")
	}

	if err := c.Root().PersistentPreRunE(c, nil); err != nil { // applies HUTONG_NODE
		return err
	}

	return errors.Join(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags(), c.ValidateFlagGroups())
}
