// Package help gives a program the flag --lang and shows its help in the chosen language.
package help

import (
	"errors"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/node/ops/words"
)

type languageFlag words.Language

func (l *languageFlag) String() string { return string(*l) }
func (*languageFlag) Type() string     { return "string" }

func (l *languageFlag) Set(value string) error {
	if value != string(words.ZH) && value != string(words.EN) {
		return errors.New("want zh or en")
	}
	*l = languageFlag(value)
	return nil
}

// Language returns the language of --lang, or else that of the environment.
func Language(c *cobra.Command) words.Language {
	if f := c.Flag("lang"); f != nil && f.Changed {
		return words.Language(f.Value.String())
	}
	return words.Choose(os.Getenv)
}

// Install adds --lang to root and translates the help of all its commands.
func Install(root *cobra.Command) {
	root.PersistentFlags().Var(new(languageFlag), "lang", "zh or en (default: $HUTONG_LANG, or the locale)")
	english := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if Language(c) == words.EN {
			english(c, args)
			return
		}
		_, _ = io.WriteString(c.OutOrStdout(), chinese(c))
	})
}

// frame matches what cobra and pflag add to a usage text: unindented lines and default values.
var frame = regexp.MustCompile(`(?m)^\S.*|\(default .*\)$`)

// chinese returns the help of c. It translates the texts of its flags and subcommands in place.
func chinese(c *cobra.Command) string {
	about := c.Short
	if c.Long != "" {
		about = strings.Join(words.Paragraphs(c.Long), "\n")
	}
	for _, sub := range c.Commands() {
		sub.Short = words.Chinese(sub.Short)
	}
	translate := func(f *pflag.Flag) { f.Usage = words.Chinese(f.Usage) }
	c.LocalFlags().VisitAll(translate)
	c.InheritedFlags().VisitAll(translate)
	return words.Chinese(about) + "\n\n" + frame.ReplaceAllStringFunc(c.UsageString(), words.Chinese)
}
