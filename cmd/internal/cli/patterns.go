package cli

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// StartFlags adds --start and --no-start. The returned function gives the start, which is empty
// only if the user asked for that.
func StartFlags(c *cobra.Command) func() (string, error) {
	c.Flags().String("start", "", "what all these codes begin with; an address includes the / after its host")
	c.Flags().Bool("no-start", false, "the codes have no fixed beginning, like bare numbers")
	return func() (string, error) { return Start(c) }
}

// Start returns the start that the StartFlags of c give.
func Start(c *cobra.Command) (string, error) {
	start := c.Flag("start").Value.String()
	none := c.Flag("no-start").Value.String() == "true"
	switch {
	case none && c.Flags().Changed("start"):
		return "", errors.New(
			"--start and --no-start contradict each other; give --no-start only if the codes have no fixed beginning",
		)
	case !none && start == "":
		return "", errors.New(
			"give --start with what the codes begin with, or --no-start if they have no fixed beginning",
		)
	}

	return start, nil
}

// KindFlag adds --kind. It has no default, because a printed code that is taken for live can make a
// paper valid.
func KindFlag(c *cobra.Command, kind *pattern.Kind) {
	c.Flags().StringVar(
		(*string)(kind),
		"kind",
		"",
		"live if an app shows the code for a short time; printed if it is on paper or never changes",
	)
	Require(c, "kind")
}

// PatternFlags adds the flags that describe a code. The returned function gives the pattern, which
// is not yet validated.
func PatternFlags(c *cobra.Command) func(id string) (pattern.Pattern, error) {
	var p pattern.Pattern
	start := StartFlags(c)
	KindFlag(c, &p.Kind)
	c.Flags().StringVar(&p.Name, "name", "", "the code's name as its holders know it")
	length := c.Flags().String("length", "", "bytes of the whole code, such as 63 or 100-400")
	c.Flags().StringVar(
		(*string)(&p.Alphabet),
		"alphabet",
		"",
		"characters between start and end: digits, hex, alphanumeric, base64, ascii, text or bytes",
	)
	c.Flags().StringVar(&p.End, "end", "", "what all these codes end with")
	Require(c, "name", "length", "alphabet")
	return func(id string) (_ pattern.Pattern, err error) {
		least, most, isRange := strings.Cut(*length, "-")
		if !isRange {
			most = least
		}

		if p.MinLength, err = strconv.Atoi(least); err == nil {
			p.MaxLength, err = strconv.Atoi(most)
		}

		if err != nil {
			return p, errors.New("--length: want a number such as 63, or a range such as 100-400")
		}

		p.ID = id
		p.Start, err = start()
		return p, err
	}
}
