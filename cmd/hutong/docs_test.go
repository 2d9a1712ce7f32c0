package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	firstDayPage = "testdata/first-day.txt"
	installPage  = "../../docs/operate/install.md"
	routinePage  = "../../docs/operate/routine.md"
	runbookPage  = "../../docs/operate/runbook.md"
	accessPage   = "../../docs/reference/access.md"
	recordsPage  = "../../docs/reference/records.md"
)

// findCommands returns the commands in a text that begin with a prefix, once for each person who
// types them.
func findCommands(text, prefix string) (all []string) {
	for line := range strings.Lines(text) {
		if command, people, _ := strings.Cut(strings.TrimSpace(line), " # "); strings.HasPrefix(command, prefix) {
			all = append(
				all,
				slices.Repeat([]string{strings.TrimSuffix(command, " &")}, 1+strings.Count(people, ","))...,
			)
		}
	}

	return all
}

// The manual's setup instructions for each role stay within a limit of commands and flags. Each
// command of the installation guide, and the output that it shows, must also be in the first day's
// script, which TestJourneys runs.
func TestJourneysAreShort(t *testing.T) {
	day := string(trusttest.Must(os.ReadFile(firstDayPage)))
	install := string(trusttest.Must(os.ReadFile(installPage)))
	for _, output := range regexp.MustCompile("(?s)```text\n.*?```").FindAllString(install, -1) {
		if !strings.Contains(day, output) {
			t.Errorf("no test checks this output, because the first day is missing it:\n%s", output)
		}
	}

	for _, journey := range []struct {
		role                  string
		lines                 []string
		maxCommands, maxFlags int
	}{
		{"coordinator", findCommands(day, "hutong national "), 10, 1},
		{"operator", findCommands(install, "hutong "), 11, 3},
		{"store", findCommands(day, "hutong issuer sync "), 2, 3},
		{"officer", append(findCommands(day, "hutong use li"), findCommands(day, "hutong issuer revoke ")...), 2, 1},
	} {
		text := strings.Join(journey.lines, "\n")
		if len(journey.lines) == 0 || len(journey.lines) > journey.maxCommands {
			t.Errorf("%s: %d commands, want 1 to %d:\n%s", journey.role, len(journey.lines), journey.maxCommands, text)
		}

		if strings.Count(text, " --") > journey.maxFlags {
			t.Errorf("%s: %d flags, want at most %d:\n%s",
				journey.role, strings.Count(text, " --"), journey.maxFlags, text)
		}

		for _, line := range journey.lines {
			if !slices.Contains(findCommands(day, "hutong "), line) {
				t.Errorf("no test runs %q, because the first day is missing it", line)
			}
		}
	}
}

// The settings in the report's items and remedies exist. TestTextsNameWhatExists checks the commands.
func TestAssessmentNamesWhatExists(t *testing.T) {
	var text []byte
	for _, file := range append(trusttest.Must(filepath.Glob("../internal/assess/*.go")),
		"../internal/assess/items.txt") {
		text = append(text, trusttest.Must(os.ReadFile(file))...)
	}

	settings := regexp.MustCompile("`(\\w+\\.\\w+)`").FindAllStringSubmatch(string(text), -1)
	if len(settings) < 8 {
		t.Fatalf("found only %d settings", len(settings))
	}

	for _, m := range settings {
		if !isSetting(m[1]) {
			t.Errorf("there is no setting %s", m[0])
		}
	}
}
