package national

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An action is one of the things that a command does. A word among the arguments selects it.
type action struct {
	word        string
	least, most int    // numbers of arguments after the word; most < 0 sets no limit
	flags       string // the command's own flags that it takes, with commas
	run         func(args []string) error
}

// commonFlags suit every action.
const commonFlags = "dir,node,offline"

// choose runs the action that the first of args names. The action without a word runs if there are
// no args.
func choose(c *cobra.Command, args []string, actions ...action) error {
	for _, a := range actions {
		if a.word == "" && len(args) == 0 {
			return a.check(c, nil)
		} else if a.word != "" && len(args) > 0 && args[0] == a.word {
			return a.check(c, args[1:])
		}
	}

	return errArguments(c)
}

func errArguments(c *cobra.Command) error {
	return fmt.Errorf("these arguments do not fit; type `%s %s`", c.Parent().CommandPath(), c.Use)
}

// check runs a, unless the number of arguments is wrong or a flag belongs to another action.
func (a action) check(c *cobra.Command, args []string) (err error) {
	if len(args) < a.least || (a.most >= 0 && len(args) > a.most) {
		return errArguments(c)
	}

	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(strings.Split(commonFlags+","+a.flags, ","), f.Name) {
			err = fmt.Errorf("--%s has no effect here; leave it out, or see `%s --help`", f.Name, c.CommandPath())
		}
	})
	if err != nil {
		return err
	}

	return a.run(args)
}

// need fails unless the command line has all the flags.
func need(c *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if !c.Flags().Changed(name) {
			return fmt.Errorf("--%s is missing; see `%s --help`", name, c.CommandPath())
		}
	}

	return nil
}
