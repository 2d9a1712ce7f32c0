package cli

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// CodePrefixFlags adds --start and --no-start. The returned function returns the codes' prefix,
// which is empty only if the user passed --no-start.
func CodePrefixFlags(c *cobra.Command) func() (string, error) {
	c.Flags().String("start", "", "prefix that all these codes share; for a URL, include the / after the host")
	c.Flags().Bool("no-start", false, "the codes have no fixed prefix (for example, bare numbers)")
	return func() (string, error) { return CodePrefixFromFlags(c) }
}

// CodePrefixFromFlags returns the prefix specified by the CodePrefixFlags of c.
func CodePrefixFromFlags(c *cobra.Command) (string, error) {
	prefix := c.Flag("start").Value.String()
	hasNoPrefix := c.Flag("no-start").Value.String() == "true"
	switch {
	case hasNoPrefix && c.Flags().Changed("start"):
		return "", errors.New("--start and --no-start cannot be used together; pass --no-start only if the codes have no fixed prefix")
	case !hasNoPrefix && prefix == "":
		return "", errors.New("specify the codes' prefix with --start, or pass --no-start if they have no fixed prefix")
	}

	return prefix, nil
}

// CodeKindFlag adds --kind. The flag has no default, because mistaking a printed code for a live
// one can make a piece of paper count as valid.
func CodeKindFlag(c *cobra.Command, kind *pattern.Kind) {
	c.Flags().StringVar((*string)(kind), "kind", "",
		"kind of code: live if an app shows it for a short time, printed if it is on paper or never changes")
	RequireFlags(c, "kind")
}

// CodePatternFlags adds the flags that describe a code. The returned function returns the pattern,
// which is not yet validated.
func CodePatternFlags(c *cobra.Command) func(id string) (pattern.Pattern, error) {
	var codePattern pattern.Pattern
	readPrefix := CodePrefixFlags(c)
	CodeKindFlag(c, &codePattern.Kind)
	c.Flags().StringVar(&codePattern.Name, "name", "", "the code's name as its holders know it")
	length := c.Flags().String("length", "", "length of the whole code in bytes, such as 63 or 100-400")
	c.Flags().StringVar((*string)(&codePattern.Alphabet), "alphabet", "",
		"characters allowed between the prefix and the suffix: digits, hex, alphanumeric, base64, ascii, text or bytes")
	c.Flags().StringVar(&codePattern.End, "end", "", "suffix that all these codes share")
	RequireFlags(c, "name", "length", "alphabet")
	return func(id string) (_ pattern.Pattern, err error) {
		minText, maxText, isRange := strings.Cut(*length, "-")
		if !isRange {
			maxText = minText
		}

		codePattern.MinLength, err = strconv.Atoi(minText)
		if err != nil {
			return codePattern, errors.New("--length must be a number such as 63, or a range such as 100-400")
		}

		codePattern.MaxLength, err = strconv.Atoi(maxText)
		if err != nil {
			return codePattern, errors.New("--length must be a number such as 63, or a range such as 100-400")
		}

		codePattern.ID = id
		codePattern.Start, err = readPrefix()
		return codePattern, err
	}
}
