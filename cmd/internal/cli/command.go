package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

const groupAnnotation = "group"

// annotate sets an annotation of c and returns c.
func annotate(c *cobra.Command, name string) *cobra.Command {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}

	c.Annotations[name] = "yes"
	return c
}

// hasUnknownSubcommand reports whether the command line names a subcommand that the Group c does
// not have.
func hasUnknownSubcommand(c *cobra.Command) bool {
	return c.Annotations[groupAnnotation] != "" && c.Flags().NArg() > 0
}

// Group returns a command that only has subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short}
	for _, c := range commands {
		if title := c.GroupID; title != "" && !g.ContainsGroup(title) {
			g.AddGroup(&cobra.Group{ID: title, Title: title})
		}
	}

	g.AddCommand(commands...)
	configureGroup(g, commands)
	return g
}

// addCompletionGroup adds cobra's completion command as a Group. The output of root must already be
// set, because cobra captures it here.
func addCompletionGroup(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			configureGroup(c, c.Commands())
		}
	}
}

// configureGroup makes group print its help when it is run without arguments, and suggest or list
// its subcommands when it is given an unknown one.
func configureGroup(group *cobra.Command, commands []*cobra.Command) {
	var names []string
	for _, c := range commands {
		names = append(names, c.Name())
	}

	group.Args = cobra.ArbitraryArgs
	group.Annotations = map[string]string{groupAnnotation: "yes"}
	unknownCommandError := func(name string) error {
		for _, group.SuggestionsMinimumDistance = range []int{1, 2} { // closest matches first
			if suggestions := group.SuggestionsFor(name); len(suggestions) > 0 {
				return fmt.Errorf("%s has no command %.40q; did you mean %s?",
					group.CommandPath(), name, strings.Join(suggestions, ", "))
			}
		}

		if otherPaths := findCommandPaths(group.Root(), name); len(otherPaths) > 0 {
			return fmt.Errorf("%s has no command %.40q; did you mean %s?",
				group.CommandPath(), name, strings.Join(otherPaths, ", "))
		}

		return fmt.Errorf("%s has no command %.40q; available commands: %s",
			group.CommandPath(), name, strings.Join(names, ", "))
	}

	group.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}

		return unknownCommandError(args[0])
	}

	// The flags after a misspelled subcommand are unknown to the group, but they are not the mistake.
	group.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if c == group && c.Flags().NArg() > 0 {
			return unknownCommandError(c.Flags().Arg(0))
		}

		return err
	})
}

// findCommandPaths returns the paths of the commands with this name below c.
func findCommandPaths(c *cobra.Command, name string) (paths []string) {
	for _, sub := range c.Commands() {
		if sub.Name() == name && !sub.Hidden {
			paths = append(paths, sub.CommandPath())
		}

		paths = append(paths, findCommandPaths(sub, name)...)
	}

	return paths
}

// HelpSection puts commands under a title in the help of their Group.
func HelpSection(title string, commands ...*cobra.Command) []*cobra.Command {
	for _, c := range commands {
		c.GroupID = title
	}

	return commands
}

// Command returns a command without an action. The caller adds flags and then sets the action with
// SetAction, or with one of the With… functions, which also add the flags for the resource that
// they open.
func Command(use string, args cobra.PositionalArgs, short string) *cobra.Command {
	return &cobra.Command{Use: use, Args: args, Short: short}
}

// SetAction sets the action of c and returns c.
func SetAction(c *cobra.Command, action func(args []string) error) *cobra.Command {
	c.RunE = func(_ *cobra.Command, args []string) error { return action(args) }
	return c
}
