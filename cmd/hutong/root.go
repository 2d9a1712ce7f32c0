package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/help"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// run runs one command line and returns the exit code.
func run(args []string, in io.Reader, out, errs io.Writer) int {
	// The handler is installed first and never removed, so that a signal during shutdown cannot change the exit code.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	root := rootCommand()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	err := root.ExecuteContext(ctx)
	if text := message(err); text != "" {
		fmt.Fprintln(errs, "hutong:", localize(stderr(root), text))
	}
	return exitCode(err)
}

func rootCommand() *cobra.Command {
	var commands []*cobra.Command
	var sections []*cobra.Group
	section := func(title string, members ...*cobra.Command) {
		for _, c := range members {
			c.GroupID = title
		}
		commands, sections = append(commands, members...), append(sections, &cobra.Group{ID: title, Title: title})
	}
	section("To try it:", demoCommand())
	section("For verifiers:", verifyCommand(), askCommand(), feedCommand(), loginCommand())
	section("For issuing authorities:", issuerCommand(), holderCommand(), objectionCommand(), storeCommand())
	section("For provincial operators:", provinceCommand(), nodeCommand(), statusCommand(), doctorCommand(), configCommand(), clusterCommand(),
		federationCommand(), snapshotCommand(), guestCommand())
	section("For national coordinators:", nationalCommand())
	section("For security officers:", keysCommand(), storageCommand(), auditCommand(), assessCommand(), verifyReleaseCommand(), selfTestCommand())
	root := group("hutong", "Verify electronic credentials of every province, and run a province's node", append(commands, versionCommand())...)
	root.AddGroup(sections...)
	caFlag(root)
	help.Install(root)
	root.SilenceErrors, root.SilenceUsage = true, true
	flags := root.PersistentFlags()
	output := flags.StringP("output", "o", "table", "table or json (one object on standard output)")
	flags.String("passphrase-file", "", "file with the passphrase of the keys (default: $"+keyfile.PassphraseVariable+", or a prompt)")
	flags.Func("key-holder", "the `socket` of a key holder that makes and uses the keys (default: $"+keyfile.HolderVariable+")",
		func(socket string) error { return os.Setenv(keyfile.HolderVariable, socket) })
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		nodeclient.SetGuard(func() (keyfile.Guard, error) { return readGuard(c) })
		if *output != "table" && *output != "json" {
			return fmt.Errorf("-o %.20q, want table or json", *output)
		}
		return defaultNode(c)
	}
	return root
}

func now() trust.Time { return trust.TimeOf(time.Now()) }
