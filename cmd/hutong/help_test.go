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
func TestHelp(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.Contains(f.Usage+i18n.ZH.Text(f.Usage), "`") {
				t.Errorf("%s --%s: %s", c.CommandPath(), f.Name, f.Usage)
			}
		})

		for _, sub := range c.Commands() {
			walk(sub)
		}
	}

	walk(rootCommand())
}

// Each line of each help has Chinese, unless it is a command line.
func TestHelpInChinese(t *testing.T) {
	translated := regexp.MustCompile(`\p{Han}|^\s*(hutong |$)`)
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		var out strings.Builder
		root := rootCommand()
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

	walk(rootCommand())
}
