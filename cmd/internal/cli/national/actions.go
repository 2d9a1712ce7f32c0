package national

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An action is one of the things that a command can do. A keyword among the arguments selects it.
type action struct {
	keyword          string
	minArgs, maxArgs int    // not counting the keyword; a negative maxArgs means no limit
	allowedFlags     string // comma-separated names of the command's own flags that the action accepts
	run              func(args []string) error
}

// commonFlags are accepted by every action.
const commonFlags = "dir,node,offline"

// dispatchAction runs the action that the first argument names. If there are no arguments, it runs
// the action without a keyword.
func dispatchAction(c *cobra.Command, args []string, actions ...action) error {
	for _, a := range actions {
		if a.keyword == "" && len(args) == 0 {
			return a.validateAndRun(c, nil)
		} else if a.keyword != "" && len(args) > 0 && args[0] == a.keyword {
			return a.validateAndRun(c, args[1:])
		}
	}

	return invalidArgumentsError(c)
}

func invalidArgumentsError(c *cobra.Command) error {
	return fmt.Errorf("invalid arguments; usage: `%s %s`", c.Parent().CommandPath(), c.Use)
}

// validateAndRun runs the action, unless the number of arguments is wrong or a flag belongs to a
// different action.
func (a action) validateAndRun(c *cobra.Command, args []string) (err error) {
	if len(args) < a.minArgs || (a.maxArgs >= 0 && len(args) > a.maxArgs) {
		return invalidArgumentsError(c)
	}

	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(strings.Split(commonFlags+","+a.allowedFlags, ","), f.Name) {
			err = fmt.Errorf("--%s has no effect here; omit it, or see `%s --help`", f.Name, c.CommandPath())
		}
	})
	if err != nil {
		return err
	}

	return a.run(args)
}

// checkRequiredFlags fails unless all the flags are set on the command line.
func checkRequiredFlags(c *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if !c.Flags().Changed(name) {
			return fmt.Errorf("--%s is missing; see `%s --help`", name, c.CommandPath())
		}
	}

	return nil
}
