package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The errors of cobra have no types, so they are recognized by their text. TestUsageErrors fails if
// an update changes it.
var (
	wrongCount = regexp.MustCompile(`^(accepts|requires) .* arg\(s\)`)
	strayWord  = regexp.MustCompile(`^unknown command "([a-z][a-z-]{0,20})" for `)
	notSet     = regexp.MustCompile(`^required flag\(s\) (.*) not set$`)
	noneOf     = regexp.MustCompile(`^at least one of the flags in the group \[(.*)\] is required$`)
	notAllOf   = regexp.MustCompile(
		`^if any flags in the group \[(.*)\] are set they must all be set; missing \[(.*)\]$`,
	)
	severalOf = regexp.MustCompile(`^if any flags in the group .* none of the others can be; \[(.*)\] were all set$`)
	flagName  = regexp.MustCompile(`[a-z][a-z0-9-]*`)
)

// usageError turns an error of cobra or pflag about the command line of c into a sentence that says
// what to type. It returns others unchanged. It repeats no argument that could be a token or a
// credential.
func usageError(c *cobra.Command, err error) error {
	if err == nil {
		return nil
	}

	help := c.CommandPath() + " --help"
	syntax := strings.TrimSuffix(c.UseLine(), " [flags]")
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return unknownFlag(c, e)
	}

	if e, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return fmt.Errorf("--%s needs a value; see `%s`", e.GetFlag().Name, help)
	}

	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return fmt.Errorf("--%s cannot be %.80q: %w", e.GetFlag().Name, e.GetValue(), wanted(e))
	}

	if _, ok := errors.AsType[*pflag.InvalidSyntaxError](err); ok {
		return fmt.Errorf("a flag is written --name VALUE; see `%s`", help)
	}

	text := err.Error()
	if m := strayWord.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("%s has no command %.40q; type `%s`", c.CommandPath(), m[1], syntax)
	}

	if strings.HasPrefix(text, `unknown command "`) || wrongCount.MatchString(text) {
		return fmt.Errorf("wrong number of arguments (%d); type `%s`", c.Flags().NArg(), syntax)
	}

	if m := notSet.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("this command needs %s; see `%s`", flagList(m[1]), help)
	}

	if m := noneOf.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("this command needs one of %s; see `%s`", flagList(m[1]), help)
	}

	if m := notAllOf.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("%s work only together; add %s", flagList(m[1]), flagList(m[2]))
	}

	if m := severalOf.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("%s exclude each other; give only one of them", flagList(m[1]))
	}

	return err
}

func flagList(text string) string {
	return "--" + strings.Join(flagName.FindAllString(text, -1), ", --")
}

// unknownFlag names the flags of c that begin with what was typed, or with which it begins.
func unknownFlag(c *cobra.Command, e *pflag.NotExistError) error {
	name := e.GetSpecifiedName()
	typed := "--" + e.GetSpecifiedName()
	if e.GetSpecifiedShortnames() != "" { // such as -node for --node
		name, _, _ = strings.Cut(e.GetSpecifiedShortnames(), "=")
		typed = "-" + e.GetSpecifiedName()
	}

	var meant []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && len(name) > 2 && (strings.HasPrefix(f.Name, name) || strings.HasPrefix(name, f.Name)) {
			meant = append(meant, "--"+f.Name)
		}
	})

	if len(meant) > 0 {
		return fmt.Errorf("%s has no flag %.40s; did you mean %s?", c.CommandPath(), typed, strings.Join(meant, ", "))
	}

	return fmt.Errorf("%s has no flag %.40s; --help lists them", c.CommandPath(), typed)
}

// wanted says which values a flag takes. The parsers of this program say so themselves.
func wanted(e *pflag.InvalidValueError) error {
	switch kind := e.GetFlag().Value.Type(); {
	case kind == "bool":
		return errors.New("give the flag without a value")
	case kind == "duration":
		return errors.New("want a duration such as 90s, 15m or 48h")
	case kind == "stringToString":
		return errors.New("want NAME=VALUE")
	case kind == "stringSlice":
		return errors.New("want values with commas between them, and no quotation marks")
	case strings.HasPrefix(kind, "uint"):
		return errors.New("want a whole number from 0")
	case strings.HasPrefix(kind, "int"):
		return errors.New("want a whole number")
	case strings.HasPrefix(kind, "float"):
		return errors.New("want a number such as 0.5")
	}

	return errors.New(Message(e.Unwrap())) // not wrapped: a refusal would change the exit code
}
