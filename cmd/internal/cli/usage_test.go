//go:build integration

package cli

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"
)

func newSampleRoot() *cobra.Command {
	nothing := func([]string) error { return nil }
	c := SetAction(Command("send FILE", cobra.ExactArgs(1), ""), nothing)
	for _, name := range []string{"reason", "left", "right", "user", "group"} {
		c.Flags().String(name, "", "")
	}

	c.Flags().Int("days", 0, "")
	c.Flags().Duration("wait", 0, "")
	ParsedFlag(c, new(string), OneOf("a", "b"), "kind", "", "")
	RequireFlags(c, "reason")
	RequireExactlyOne(c, "left", "right")
	c.MarkFlagsRequiredTogether("user", "group")
	return Root(Group("mail", "", c), SetAction(Command("version", cobra.NoArgs, ""), nothing))
}

// Each mistake on the command line has its own message, in both languages. The sample program has
// the commands `version` and `mail send FILE`.
func TestUsageErrors(t *testing.T) {
	for line, want := range map[string]string{
		"--version":              "",
		"mail send":              "wrong number of arguments (0); usage: `hutong mail send FILE`",
		"version HT1:secret":     "wrong number of arguments (1); usage: `hutong version`",
		"version code":           "hutong version has no command \"code\"; usage: `hutong version`",
		"send x":                 `hutong has no command "send"; did you mean hutong mail send?`,
		"mail sent --reason x":   `hutong mail has no command "sent"; did you mean send?`,
		"mail send x":            "this command requires --reason; see `hutong mail send --help`",
		"mail send x --reason r": "this command requires one of --left, --right; see `hutong mail send --help`",
		"mail send x --reason":   "--reason requires a value; see `hutong mail send --help`",
		"mail send x --reas r":   "hutong mail send has no flag --reas; did you mean --reason?",
		"mail send x -reason r":  "hutong mail send has no flag -r; did you mean --reason?",
		"mail send x --wrong":    "hutong mail send has no flag --wrong; see --help for the available flags",
		"mail send x ---x":       "invalid flag syntax, expected --name VALUE; see `hutong mail send --help`",
		"mail send x --days 1d":  `--days cannot be "1d": expected a whole number`,
		"mail send x --wait 1d":  `--wait cannot be "1d": expected a duration such as 90s, 15m or 48h`,
		"mail send x --kind c":   `--kind cannot be "c": must be one of [a b]`,

		"mail send x --reason r --left l --right r": "--left, --right cannot be used together; specify only one of them",
		"mail send x --reason r --left l --user u":  "--user, --group must be used together; add --group",
	} {
		runInLanguage := func(language string) (code int, message string) {
			var errs strings.Builder
			args := append([]string{"--lang=" + language}, strings.Fields(line)...)
			code = Run(newSampleRoot(), args, nil, io.Discard, &errs)
			return code, strings.TrimPrefix(strings.TrimSpace(errs.String()), "hutong: ")
		}

		if code, got := runInLanguage("en"); got != want || (code == ExitCouldNotRun) != (want != "") {
			t.Errorf("hutong %s = %d, %q, want %q", line, code, got, want)
		}

		if _, got := runInLanguage("zh"); want != "" && (got == "" || strings.Contains(got, want)) {
			t.Errorf("hutong --lang=zh %s printed %q, want only Chinese", line, got)
		}
	}
}

func TestMessageHasNoWordsOfLibraries(t *testing.T) {
	_, missing := os.Open("nowhere.json")
	for want, err := range map[string]error{
		"reading: nowhere.json: ":           missing,
		"; check the path":                  missing,
		"reading: line 1 is not valid YAML": yaml.Unmarshal([]byte(`a: "secret`), new(any)),
		"reading: invalid JSON at byte 1":   json.Unmarshal([]byte("x"), new(any)),
		"reading: not a tar archive":        tar.ErrHeader,
		"reading: unexpected end of data":   io.ErrUnexpectedEOF,
	} {
		got := ErrorMessage(fmt.Errorf("reading: %w", err))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("ErrorMessage(%v) = %q, want %q in it, and no quoted input", err, got, want)
		}
	}
}
