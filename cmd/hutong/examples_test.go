package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// onlyParsed names the examples that no story can run, with the reason.
var onlyParsed = map[string]string{
	"keys init 2":       "needs a GM/T 0018 device",
	"cluster upgrade 2": "needs a newer release; TestRollingUpgrade builds one",
	"issuer sync 1":     "needs a database; TestDatabases starts two",
	"issuer sync 3":     "likewise; TestPages runs it in docs/issue/database.md",
	"issuer sync 4":     "needs Oracle; TestJDBC uses other drivers",
	"issuer sync 5":     "needs a database; TestPages runs it in docs/issue/database.md",
	"province enrol 4":  "needs a store; testdata/script/store-register.txtar has one",
	"status 6":          "needs a listed licence; testdata/script/status-licence.txtar has one",
	"national set 3":    "needs a federation of format 1; testdata/script/single-signers.txtar has one",
	"node install 1":    "needs root and the package; deploy/release/test.sh has both",
	"node install 2":    "likewise",
}

// allCommands returns c and all commands below it, in the order of the help.
func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, allCommands(sub)...)
	}

	return all
}

// isGroup reports whether c only lists other commands. The syntax of `hutong verify` and the like
// names arguments.
func isGroup(c *cobra.Command) bool { return c.HasSubCommands() && c.Use == c.Name() }

// examplesByName returns the lines that the help shows. A line has its command's name, and a number
// if the command has several.
func examplesByName() map[string]string {
	named := map[string]string{}
	for _, c := range allCommands(newRootCommand()) {
		for i, line := range strings.Split(c.Example, "\n") {
			name := strings.TrimPrefix(c.CommandPath(), "hutong ")
			if strings.Contains(c.Example, "\n") {
				name += fmt.Sprint(" ", i+1)
			}

			if line != "" {
				named[name] = strings.TrimSpace(line)
			}
		}
	}

	return named
}

func TestEveryCommandHasAnExample(t *testing.T) {
	for _, c := range allCommands(newRootCommand()) {
		if !isGroup(c) && c.Example == "" {
			t.Errorf("%s has no line in examples.txt", c.CommandPath())
		} else if isGroup(c) && c.Example != "" {
			t.Errorf("%s has no such command:\n%s", c.CommandPath(), c.Example)
		}
	}
}

// Every example in the help is a valid command line. An example may fail on a missing file only if
// a script in testdata/examples runs it, which is so unless onlyParsed lists it.
func TestExamplesParse(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", noProfile)
	t.Setenv("HUTONG_NODE", "http://127.0.0.1:1") // in place of a profile
	t.Setenv(keyfile.KeyServerEnvVar, "")         // --key-server sets it, and later tests must not see that
	t.Chdir(t.TempDir())
	for name, line := range examplesByName() {
		_, words, _ := strings.Cut(line, "hutong ")
		words, _, _ = strings.Cut(words, " > ")
		err := parseCommandLine(strings.ReplaceAll(words, "$NATIONAL_DIGEST", strings.Repeat("ab", 32)))
		if err != nil && (onlyParsed[name] != "" || !strings.Contains(err.Error(), "no such file")) {
			t.Errorf("%s: %v", line, err) // some flags read their file at once, which only a story has
		}
	}
}

var (
	includeLine = regexp.MustCompile(`(?m)^include (\w+)$`)
	exampleLine = regexp.MustCompile(
		`(?m)^(|confirmed |exec |code \d+ |eventually \d+ )example ([a-z\d -]*[a-z\d])(?: \+((?: [^&\s]+)+))?`)
)

// readStories returns the scripts in testdata/examples by file name. The line "include NAME" stands
// for the content of NAME.txt.
func readStories(t *testing.T) map[string]string {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		return string(text)
	}

	stories := map[string]string{}
	for _, path := range trusttest.Must(filepath.Glob("testdata/examples/*.txtar")) {
		stories[filepath.Base(path)] = includeLine.ReplaceAllStringFunc(read(path), func(line string) string {
			return read("testdata/examples/" + strings.Fields(line)[1] + ".txt")
		})
	}

	return stories
}

// Every example in the help is run by a script in testdata/examples, unless onlyParsed exempts it.
func TestEveryExampleIsInAStory(t *testing.T) {
	examples := examplesByName()
	isInStory := map[string]bool{}
	for file, story := range readStories(t) {
		for _, m := range exampleLine.FindAllStringSubmatch(story, -1) {
			name := m[2]
			isInStory[name] = true
			if examples[name] == "" {
				t.Errorf("%s: there is no example %q; it needs a number if the command has several", file, name)
			}
		}
	}

	for name := range examples {
		if isInStory[name] == (onlyParsed[name] != "") {
			t.Errorf("want %q either in a story in testdata/examples or in onlyParsed", "example "+name)
		}
	}
}
