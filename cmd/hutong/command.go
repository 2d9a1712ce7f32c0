package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/keys/keyfile"
)

// group returns a command that only has subcommands.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	var names []string
	for _, c := range commands {
		names = append(names, c.Name())
	}
	g := &cobra.Command{Use: use, Short: short, Args: cobra.ArbitraryArgs, SuggestionsMinimumDistance: 2}
	unknown := func(name string) error {
		if meant := g.SuggestionsFor(name); len(meant) > 0 {
			return fmt.Errorf("%s has no command %.40q; did you mean %s?", g.CommandPath(), name, strings.Join(meant, " or "))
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
	g.AddCommand(commands...)
	return g
}

// command returns a command without an action. The caller adds flags and then sets the action with does, or with one of the
// with… functions, which also add the flags for the resource that they open.
func command(use string, args cobra.PositionalArgs, short string) *cobra.Command {
	return &cobra.Command{Use: use, Args: args, Short: short}
}

func does(c *cobra.Command, action func(args []string) error) *cobra.Command {
	c.RunE = func(_ *cobra.Command, args []string) error { return action(args) }
	return c
}

// A keyDir describes the key directory of a role.
type keyDir[T any] struct {
	usage string
	load  func(dir string) (T, error)
	// around, if set, runs the action of with and withKeys.
	around func(c *cobra.Command, loaded T, guard func() (keyfile.Guard, error), action func() error) error
}

var (
	coordinatorDir = keyDir[*coordinator.Coordinator]{"the coordinator's key directory", coordinator.Load, nil}
	provinceDir    = keyDir[*province.Province]{"the province's key directory", province.Load, keepSigned}
)

// change locks and loads dir, and calls action.
func (k keyDir[T]) change(dir string, action func(T) error) error {
	if !keydir.Exists(dir) {
		_, err := k.load(dir) // the error names the command that creates the directory
		return err
	}
	unlock, err := keydir.Lock(dir)
	if err != nil {
		return err
	}
	defer unlock()
	loaded, err := k.load(dir)
	if err != nil {
		return err
	}
	return action(loaded)
}

// run is change, with action inside k.around.
func (k keyDir[T]) run(c *cobra.Command, dir string, guard func() (keyfile.Guard, error), action func(T) error) error {
	if k.around == nil {
		return k.change(dir, action)
	}
	return k.change(dir, func(loaded T) error { return k.around(c, loaded, guard, func() error { return action(loaded) }) })
}

// with adds --dir and runs action while that directory is locked.
func (k keyDir[T]) with(c *cobra.Command, action func(loaded T, args []string) error) *cobra.Command {
	dir := requiredFlag(c, "dir", k.usage)
	return does(c, func(args []string) error {
		return k.run(c, *dir, func() (keyfile.Guard, error) { return readGuard(c) }, func(loaded T) error { return action(loaded, args) })
	})
}

// withKeys is like with. It reads the passphrase before it takes the lock.
func (k keyDir[T]) withKeys(c *cobra.Command, action func(loaded T, guard keyfile.Guard, args []string) error) *cobra.Command {
	dir := requiredFlag(c, "dir", k.usage)
	return does(c, func(args []string) error {
		guard, err := readGuard(c)
		if err != nil {
			return err
		}
		return k.run(c, *dir, func() (keyfile.Guard, error) { return guard, nil }, func(loaded T) error { return action(loaded, guard, args) })
	})
}

// withNode adds --node and --token-file, and runs action with a client for that node. tokenKind appears in the help.
func withNode(c *cobra.Command, tokenKind string, action func(n *client.Client, token string, args []string) error) *cobra.Command {
	address, tokenFile := nodeFlag(c), tokenFlag(c, tokenKind)
	return does(c, func(args []string) error {
		token, err := readToken(*tokenFile)
		if err != nil {
			return err
		}
		n, err := nodeclient.Open(*address)
		if err != nil {
			return err
		}
		defer n.Close()
		return action(n, token, args)
	})
}

// callNode calls fn with a client for the node at address.
func callNode[T any](address string, fn func(*client.Client) (T, error)) (result T, err error) {
	n, err := nodeclient.Open(address)
	if err != nil {
		return result, err
	}
	defer n.Close()
	return fn(n)
}

// withStoppedNode adds --config for a command that works on a stopped node's data directory. The node must own every file there,
// so the command refuses to run as root if the directory belongs to another user.
func withStoppedNode(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	file := requiredFlag(c, "config", "the stopped node's configuration (YAML)")
	return does(c, func(args []string) error {
		cfg, err := config.LoadChecked(*file)
		if err != nil {
			return err
		}
		if err := keydir.CheckUser(cfg.DataDir); err != nil {
			return err
		}
		if err := unlockStorage(c, cfg); err != nil {
			return err
		}
		return action(cfg, args)
	})
}
