package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestFewCommands(t *testing.T) {
	if n := len(slices.DeleteFunc(allCommands(newRootCommand()), isGroup)); n > 102 {
		t.Errorf("hutong has %d commands, want at most 102; extend an existing command instead of adding one", n)
	}
}

// Every command line that a user can read names a command and flags that exist. Records of the past
// are exempt, and so are tests.
func TestTextsNameWhatExists(t *testing.T) {
	root := newRootCommand()
	repository := os.DirFS("../..")
	mentions := 0
	err := fs.WalkDir(repository, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && (entry.Name()[0] == '.' || slices.Contains(exemptDirs, entry.Name())):
			return fs.SkipDir
		case !entry.Type().IsRegular() || !isReadByUsers(path):
			return nil
		}

		text, err := fs.ReadFile(repository, path)
		mentions += reportWrongNames(root, string(text), func(line int, fault string) {
			t.Errorf("%s:%d: %s", path, line, fault)
		})

		return err
	})
	if err != nil || mentions < 300 {
		t.Errorf("found %d command lines, want at least 300 (error: %v)", mentions, err)
	}
}

var exemptDirs = []string{"decisions", "testdata", "node_modules"}

func isReadByUsers(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	switch extension := filepath.Ext(path); {
	case strings.HasSuffix(path, "_test.go"), strings.HasPrefix(filepath.Base(path), "CHANGELOG"):
		return false
	case top == "deploy" || top == "configs" || top == "docs":
		return !slices.Contains([]string{".png", ".jpg", ".gif", ".pdf", ".ofd"}, extension)
	default:
		return slices.Contains([]string{".go", ".js", ".html", ".txt", ".md"}, extension)
	}
}

var (
	mention = regexp.MustCompile(`hutong(?: +[a-z]| --[a-z])`)
	// Before a command line, as opposed to the word in a sentence, or the name of the user or the
	// service.
	commandStart = regexp.MustCompile("(^\\s*|[`\"'(]|[$|&;:>] +|-- |exec |sudo |run |\\p{Han} ?|[：，；] ?|bin/|\\./|\\\\n\\s*)$")
	commandEnd   = regexp.MustCompile("[`;&#，。；（）]|\\\\n| \\| |\", |\"\\)|\"$|\\. | -- |\\$\\(| hutong ")
	commandWord  = regexp.MustCompile(`^[a-z][a-z0-9-]*`)
	flagWord     = regexp.MustCompile(`^[\[(]?--([a-z][a-z0-9-]*)`)
)

// reportWrongNames reports the command lines in text that name no command or flag of root, and returns
// the number of all.
func reportWrongNames(root *cobra.Command, text string, report func(line int, fault string)) (mentions int) {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		for _, at := range mention.FindAllStringIndex(line, -1) {
			before := line[:at[0]]
			rest := line[at[0]+len("hutong"):]
			isLine := commandStart.MatchString(before)
			// a label in a key derivation
			if (!isLine && !strings.HasSuffix(before, " ")) || strings.HasSuffix(before, `[]byte("`) {
				continue
			}

			for next := i + 1; strings.HasSuffix(rest, `\`) && next < len(lines); next++ {
				rest = strings.TrimSuffix(rest, `\`) + lines[next]
			}

			if end := commandEnd.FindStringIndex(rest); end != nil {
				rest = rest[:end[0]]
			}

			words := strings.Fields(rest)
			if len(words) == 0 || (!isLine && subcommand(root, commandWord.FindString(words[0])) == nil) {
				continue
			}

			mentions++
			isCode := strings.HasSuffix(before, "`") || strings.TrimLeft(before, " \t$") == ""
			fault := findWrongName(root, words, isCode)
			if fault != "" {
				report(i+1, fault)
			}
		}
	}

	return mentions
}

func subcommand(c *cobra.Command, name string) *cobra.Command {
	if i := slices.IndexFunc(c.Commands(), func(sub *cobra.Command) bool { return sub.Name() == name }); i >= 0 {
		return c.Commands()[i]
	}

	return nil
}

// findWrongName describes the first of words that c is missing, or returns "". Unless they are code, a
// sentence may continue after the command.
func findWrongName(c *cobra.Command, words []string, code bool) string {
	if words[0] == "help" || words[0] == "completion" { // cobra adds them when it runs
		return ""
	}

	for ; len(words) > 0; words = words[1:] {
		name := commandWord.FindString(words[0])
		if sub := subcommand(c, name); sub != nil {
			c = sub
			if name != words[0] { // punctuation ends the command line
				return ""
			}

			continue
		}

		if name != "" && (isGroup(c) || (code && name == words[0] && takesNoArguments(c))) {
			return fmt.Sprintf("%s has no command %s", c.CommandPath(), name)
		}

		break
	}

	for _, word := range words {
		m := flagWord.FindStringSubmatch(word)
		if m != nil && c.Flag(m[1]) == nil && m[1] != "help" && (m[1] != "version" || c.HasParent()) {
			return fmt.Sprintf("%s has no flag --%s", c.CommandPath(), m[1])
		}

		if m == nil && !code && commandWord.FindString(word) == word {
			break
		}
	}

	return ""
}

func takesNoArguments(c *cobra.Command) bool {
	err := c.ValidateArgs([]string{"word"})
	return err != nil && strings.HasPrefix(err.Error(), "unknown command")
}

func TestWrongNamesAreFound(t *testing.T) {
	for text, want := range map[string]string{
		"run `hutong use FILE --forget`, then --other":   "",
		"chown -R hutong data; runuser -u hutong -- ls":  "",
		"see hutong version for the build, or use --all": "",
		"user=hutong name=hutong":                        "",
		"hutong verify x.ofd | jq --raw-output .":        "",
		"run `hutong mend` now":                          "1: hutong has no command mend",
		"text\n$ hutong province mend":                   "2: hutong province has no command mend",
		"请粘贴 hutong cluster mend 的输出":                    "1: hutong cluster has no command mend",
		"`hutong login code`":                            "1: hutong login has no command code",
		"hutong verify x \\\n  --mend":                   "1: hutong verify has no flag --mend",
		"ExecStart=/usr/bin/hutong node run --mend x":    "1: hutong node run has no flag --mend",
	} {
		got := ""
		reportWrongNames(newRootCommand(), text, func(line int, fault string) { got += fmt.Sprint(line, ": ", fault) })
		if got != want {
			t.Errorf("in %q: found %q, want %q", text, got, want)
		}
	}
}
