package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
)

// RequireFlags marks flags as required.
func RequireFlags(c *cobra.Command, flags ...string) {
	for _, f := range flags {
		if err := c.MarkFlagRequired(f); err != nil {
			panic(err) // the flag does not exist: a bug in this program
		}
	}
}

// RequiredFlag adds a string flag that the user must specify.
func RequiredFlag(c *cobra.Command, name, usage string) *string {
	value := c.Flags().String(name, "", usage)
	RequireFlags(c, name)
	return value
}

// RequireExactlyOne requires exactly one of the flags.
func RequireExactlyOne(c *cobra.Command, flags ...string) {
	c.MarkFlagsOneRequired(flags...)
	c.MarkFlagsMutuallyExclusive(flags...)
}

// OperatorTokenUsage describes an operator's token in the help text of TokenFlag and WithNode.
const OperatorTokenUsage = "an operator's access token"

// PublicReasonUsage is the help text of a --reason that is published in the status log or a signed list.
const PublicReasonUsage = "reason for the change, which is public: one of the fixed terms, such as 违法, 停业, 机构撤销 or 其他"

// TokenFlag adds --token-file and the LoginFlags. tokenDescription appears in the help. Pass the
// result to ReadToken.
func TokenFlag(c *cobra.Command, tokenDescription string) *string {
	LoginFlags(c)
	return c.Flags().
		String("token-file", "", "file with "+tokenDescription+" (default: $"+TokenVariable+", or the profile)")
}

// ParsedFlag adds a flag whose text is parsed into *p. If the text is empty, the default applies;
// if that is empty too, *p stays zero.
func ParsedFlag[T any](c *cobra.Command, p *T, parse func(string) (T, error), name, defaultText, usage string) {
	set := func(text string) (err error) {
		if text = cmp.Or(text, defaultText); text != "" {
			*p, err = parse(text)
		}

		return err
	}

	if err := set(""); err != nil {
		panic(err) // the default is invalid: a bug in this program
	}

	c.Flags().Func(name, usage, set)
	c.Flag(name).DefValue = defaultText
}

// TimeFlag adds a flag for a time in whole seconds, in a form that fields.ParseTime reads.
func TimeFlag(c *cobra.Command, p *trust.Time, name, usage string) {
	ParsedFlag(c, p, func(text string) (trust.Time, error) {
		t, ok := fields.ParseTime(text, trust.ChinaZone)
		if !ok || t.Nanosecond() != 0 {
			return 0, errors.New("expected a time such as 2026-11-22T08:00:00Z or 2026-11-22T16:00:00+08:00, or, in China Standard Time, 2026-11-22 or 2026-11-22 16:00")
		}

		// A zero time would look as if the flag had been omitted.
		if trust.TimeOf(t).IsZero() || t.Format(time.DateTime) == "1970-01-01 00:00:00" {
			return 0, errors.New("the time must not be zero (1970-01-01 00:00:00); specify the real time or omit the flag")
		}

		return trust.TimeOf(t), nil
	}, name, "", usage)
}

// OneOf returns a parser that accepts only the given words.
func OneOf[T ~string](words ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		if !slices.Contains(words, T(text)) {
			return "", fmt.Errorf("must be one of %v", words)
		}

		return T(text), nil
	}
}
