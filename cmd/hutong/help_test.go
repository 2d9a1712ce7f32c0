package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// No flag's help has a back quote in either language, because pflag would use the quoted text as
// the name of the value.
func TestFlagHelpHasNoBackQuotes(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.Contains(f.Usage+i18n.ZH.Translate(f.Usage), "`") {
				t.Errorf("%s --%s: %s", c.CommandPath(), f.Name, f.Usage)
			}
		})

		for _, sub := range c.Commands() {
			walk(sub)
		}
	}

	walk(newRootCommand())
}

// Each line of each help has Chinese, unless it is a command line.
func TestHelpInChinese(t *testing.T) {
	translated := regexp.MustCompile(`\p{Han}|^\s*(hutong |$)`)
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		var out strings.Builder
		root := newRootCommand()
		root.SetOut(&out)
		root.SetArgs(append(strings.Fields(c.CommandPath())[1:], "--lang", "zh", "--help"))
		if err := root.Execute(); err != nil || out.Len() == 0 {
			t.Fatalf("%s has no help: %v", c.CommandPath(), err)
		}

		for line := range strings.Lines(out.String()) {
			isExample := strings.Contains(c.Example+"\n", line)
			if !isExample && (!translated.MatchString(line) || strings.Contains(line, " the ")) {
				t.Errorf("%s: %s", c.CommandPath(), line)
			}
		}

		for _, sub := range c.Commands() {
			walk(sub)
		}
	}

	walk(newRootCommand())
}

func TestHelpListsOnlyEffectiveFlags(t *testing.T) {
	flagName := regexp.MustCompile(`(?m)^ +(?:-\w, )?--([\w-]+)`)
	for command, want := range map[string]string{
		"demo":          "lang output",
		"backup":        "lang output",
		"keys serve":    "lang output",
		"province pack": "key-server lang output passphrase-file",
		"node run":      "cacert key-server lang output passphrase-file",
		"backup save":   "cacert key-server lang output passphrase-file",
		"use":           "cacert discover lang output region tlcp-cert",
	} {
		t.Run(command, func(t *testing.T) {
			var help strings.Builder
			root := newRootCommand()
			root.SetOut(&help)
			root.SetArgs(strings.Fields(command + " --lang en --help"))
			if err := root.Execute(); err != nil {
				t.Fatal(err)
			}

			local, global, _ := strings.Cut(help.String(), "Global Flags:")
			if !strings.Contains(local, "--help  ") || strings.Contains(local, "false") {
				t.Errorf("boolean flags are not printed as their name alone:\n%s", local)
			}

			var names []string
			for _, match := range flagName.FindAllStringSubmatch(global, -1) {
				names = append(names, match[1])
			}

			if got := strings.Join(names, " "); got != want {
				t.Errorf("global flags = %s, want %s", got, want)
			}
		})
	}
}
