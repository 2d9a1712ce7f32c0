package cli

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// StartFlags adds --start and --no-start. The returned function returns the codes' prefix, which is
// empty only if the user passed --no-start.
func StartFlags(c *cobra.Command) func() (string, error) {
	c.Flags().String("start", "", "prefix that all these codes share; for a URL, include the / after the host")
	c.Flags().Bool("no-start", false, "the codes have no fixed prefix (for example, bare numbers)")
	return func() (string, error) { return PatternStart(c) }
}

// PatternStart returns the prefix specified by the StartFlags of c.
func PatternStart(c *cobra.Command) (string, error) {
	start := c.Flag("start").Value.String()
	noStart := c.Flag("no-start").Value.String() == "true"
	switch {
	case noStart && c.Flags().Changed("start"):
		return "", errors.New(
			"--start and --no-start cannot be used together; pass --no-start only if the codes have no fixed prefix",
		)
	case !noStart && start == "":
		return "", errors.New(
			"specify the codes' prefix with --start, or pass --no-start if they have no fixed prefix",
		)
	}

	return start, nil
}

// KindFlag adds --kind. The flag has no default, because mistaking a printed code for a live one
// can make a piece of paper count as valid.
func KindFlag(c *cobra.Command, kind *pattern.Kind) {
	c.Flags().StringVar(
		(*string)(kind),
		"kind",
		"",
		"kind of code: live if an app shows it for a short time, printed if it is on paper or never changes",
	)
	RequireFlags(c, "kind")
}

// PatternFlags adds the flags that describe a code. The returned function returns the pattern,
// which is not yet validated.
func PatternFlags(c *cobra.Command) func(id string) (pattern.Pattern, error) {
	var result pattern.Pattern
	readStart := StartFlags(c)
	KindFlag(c, &result.Kind)
	c.Flags().StringVar(&result.Name, "name", "", "the code's name as its holders know it")
	length := c.Flags().String("length", "", "length of the whole code in bytes, such as 63 or 100-400")
	c.Flags().StringVar(
		(*string)(&result.Alphabet),
		"alphabet",
		"",
		"characters allowed between the prefix and the suffix: digits, hex, alphanumeric, base64, ascii, text or bytes",
	)
	c.Flags().StringVar(&result.End, "end", "", "suffix that all these codes share")
	RequireFlags(c, "name", "length", "alphabet")
	return func(id string) (_ pattern.Pattern, err error) {
		minText, maxText, isRange := strings.Cut(*length, "-")
		if !isRange {
			maxText = minText
		}

		if result.MinLength, err = strconv.Atoi(minText); err == nil {
			result.MaxLength, err = strconv.Atoi(maxText)
		}

		if err != nil {
			return result, errors.New("--length must be a number such as 63, or a range such as 100-400")
		}

		result.ID = id
		result.Start, err = readStart()
		return result, err
	}
}
