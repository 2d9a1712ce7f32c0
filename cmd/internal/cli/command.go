package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

const isGroup = "group" // an annotation

// annotate sets an annotation of c and returns c.
func annotate(c *cobra.Command, name string) *cobra.Command {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}

	c.Annotations[name] = "yes"
	return c
}

// misspelled reports whether the command line names a subcommand that the Group c lacks.
func misspelled(c *cobra.Command) bool { return c.Annotations[isGroup] != "" && c.Flags().NArg() > 0 }

// Group returns a command that only has subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short}
	for _, c := range commands {
		if title := c.GroupID; title != "" && !g.ContainsGroup(title) {
			g.AddGroup(&cobra.Group{ID: title, Title: title})
		}
	}

	g.AddCommand(commands...)
	makeGroup(g, commands)
	return g
}

// groupCompletion adds cobra's command completion as a Group. The output of root must be set,
// because cobra keeps it.
func groupCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			makeGroup(c, c.Commands())
		}
	}
}

// makeGroup lets g show its help, or name the commands if it is given another.
func makeGroup(g *cobra.Command, commands []*cobra.Command) {
	var names []string
	for _, c := range commands {
		names = append(names, c.Name())
	}

	g.Args = cobra.ArbitraryArgs
	g.Annotations = map[string]string{isGroup: "yes"}
	unknown := func(name string) error {
		for _, g.SuggestionsMinimumDistance = range []int{1, 2} { // the nearest first
			if meant := g.SuggestionsFor(name); len(meant) > 0 {
				return fmt.Errorf("%s has no command %.40q; did you mean %s?",
					g.CommandPath(), name, strings.Join(meant, ", "))
			}
		}

		if elsewhere := pathsOf(g.Root(), name); len(elsewhere) > 0 {
			return fmt.Errorf("%s has no command %.40q; did you mean %s?",
				g.CommandPath(), name, strings.Join(elsewhere, ", "))
		}

		return fmt.Errorf("%s has no command %.40q; there are %s", g.CommandPath(), name, strings.Join(names, ", "))
	}

	g.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}

		return unknown(args[0])
	}

	// The flags after a misspelled subcommand are unknown to the group, but they are not the mistake.
	g.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if c == g && c.Flags().NArg() > 0 {
			return unknown(c.Flags().Arg(0))
		}

		return err
	})
}

// pathsOf returns the paths of the commands with this name below c.
func pathsOf(c *cobra.Command, name string) (paths []string) {
	for _, sub := range c.Commands() {
		if sub.Name() == name && !sub.Hidden {
			paths = append(paths, sub.CommandPath())
		}

		paths = append(paths, pathsOf(sub, name)...)
	}

	return paths
}

// Section puts commands under a title in the help of their Group.
func Section(title string, commands ...*cobra.Command) []*cobra.Command {
	for _, c := range commands {
		c.GroupID = title
	}

	return commands
}

// Command returns a command without an action. The caller adds flags and then sets the action with
// Does, or with one of the With… functions, which also add the flags for the resource that they open.
func Command(use string, args cobra.PositionalArgs, short string) *cobra.Command {
	return &cobra.Command{Use: use, Args: args, Short: short}
}

// Does sets the action of c and returns c.
func Does(c *cobra.Command, action func(args []string) error) *cobra.Command {
	c.RunE = func(_ *cobra.Command, args []string) error { return action(args) }
	return c
}
