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
	use         string // the word and its arguments
	least, most int    // numbers of arguments after the word; most < 0 sets no limit
	flags       string // the command's own flags that it takes, with spaces
	run         func(args []string) error
}

// commonFlags suit every action.
const commonFlags = "dir node offline"

// choose runs the action that the first of args names. The action with an empty use runs if there are no args.
func choose(c *cobra.Command, args []string, actions ...action) error {
	var uses []string
	for _, a := range actions {
		word, _, _ := strings.Cut(a.use, " ")
		if a.use != "" {
			uses = append(uses, a.use)
		}
		if a.use == "" && len(args) == 0 {
			return a.check(c, nil)
		} else if a.use != "" && len(args) > 0 && args[0] == word {
			return a.check(c, args[1:])
		}
	}
	return fmt.Errorf("%s takes one of: %s", c.CommandPath(), strings.Join(uses, "; "))
}

// check runs a, unless the number of arguments is wrong or a flag belongs to another action.
func (a action) check(c *cobra.Command, args []string) (err error) {
	if len(args) < a.least || a.most >= 0 && len(args) > a.most {
		return fmt.Errorf("%s takes one of: %s", c.CommandPath(), a.use)
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(strings.Fields(commonFlags+" "+a.flags), f.Name) {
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
