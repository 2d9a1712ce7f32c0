package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// Run runs one command line and returns the exit code.
func Run(root *cobra.Command, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	// The handler is installed first and never removed, so that a signal during shutdown cannot
	// change the exit code.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if len(args) > 0 && args[0] == "help" { // treat it as --help, so that it also reports a misspelled command
		args = append(slices.Clone(args[1:]), "--help")
	}

	i := slices.Index(args, "--version")
	if i >= 0 && !slices.ContainsFunc(args[:i], func(arg string) bool { return !strings.HasPrefix(arg, "--") }) {
		args = slices.Concat([]string{"version"}, args[:i], args[i+1:])
	}

	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	addCompletionGroup(root)
	c, err := root.ExecuteContextC(ctx)
	if err == nil && hasUnknownSubcommand(c) { // cobra handles --help before it runs anything
		err = c.RunE(c, c.Flags().Args())
	}

	err = rewordUsageError(c, err)
	printError(c, args, err)
	flushStderr(c)
	return ExitCode(err)
}

// Root returns the top-level hutong command, with the flags that all commands share.
func Root(commands ...*cobra.Command) *cobra.Command {
	cobra.EnableCommandSorting = false // commands are listed in the order in which they are used
	root := Group("hutong", "Verify electronic credentials from any province, and run a province's node", commands...)
	addConnectionFlags(root)
	installHelp(root)
	showHelp := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if !hasUnknownSubcommand(c) {
			showHelp(c, args)
		}
	})

	root.SilenceErrors = true
	root.SilenceUsage = true
	flags := root.PersistentFlags()
	output := flags.StringP(
		"output",
		"o",
		"table",
		"output format: table, or json for a single object on standard output",
	)
	flags.String("passphrase-file", "",
		"file with the passphrase for the keys (default: $"+keyfile.PassphraseEnvVar+", or a prompt)")
	flags.Func("key-server",
		"the `socket` of a key server that generates and uses the keys (default: $"+keyfile.KeyServerEnvVar+")",
		func(socket string) error { return os.Setenv(keyfile.KeyServerEnvVar, socket) })
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if *output != "table" && *output != "json" {
			return fmt.Errorf("invalid output format %.20q; -o must be table or json", *output)
		}

		return startInvocation(c)
	}

	return root
}

// Now returns the current time.
func Now() trust.Time { return trust.TimeOf(time.Now()) }
