// Command hutong-bench measures whole nodes on this machine, and runs them under injected faults.
// docs/evidence/speed.md explains the figures. It is separate from hutong because it also builds
// hostile input, which a province's machines should not carry. Individual packages are measured by
// ordinary Go benchmarks in those packages.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == hutongModeArg {
		os.Exit(runHutong(os.Args[2:]))
	}

	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := newRootCommand().ExecuteContext(ctx)
	switch {
	case err == nil:
		return
	case errors.Is(err, context.Canceled):
		err = errors.New("interrupted")
	}

	fmt.Fprintln(os.Stderr, "hutong-bench:", err)
	os.Exit(3) // hutong's exit code for a command that could not run
}

func newRootCommand() *cobra.Command {
	c := &cobra.Command{
		Use:           "hutong-bench",
		Short:         "Measure Hutong's performance on this machine",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	c.PersistentFlags().StringP("output", "o", "table", "output format: table, or json for a single object")
	c.PersistentFlags().Bool("json", false, "same as -o json")
	c.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if o := c.Flag("output").Value.String(); o != "table" && o != "json" {
			return fmt.Errorf("invalid -o value %.20q: must be table or json", o)
		}

		return nil
	}

	printHelp := c.HelpFunc()
	c.SetHelpFunc(func(c *cobra.Command, args []string) {
		cli.SimplifyBoolFlags(c)
		printHelp(c, args)
	})

	c.AddCommand(
		newVerifyCommand(),
		newMirrorCommand(),
		newServicesCommand(),
		newRecordsCommand(),
		newSyncCommand(),
		newNodeCommand(),
		newIssuerCommand(),
	)
	return c
}

// A report is the result of a measurement.
type report interface{ Print(w io.Writer) }

// withMeasurement makes c call measure and print the report in the form that the flags select.
func withMeasurement(c *cobra.Command, measure func(context.Context) (report, error)) *cobra.Command {
	c.Args = cobra.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		r, err := measure(c.Context())
		if err != nil {
			return err
		}

		flag := func(name string) string { return c.Flag(name).Value.String() }
		if flag("json") == "false" && flag("output") == "table" {
			r.Print(os.Stdout)
			return nil
		}

		text, err := strictjson.Marshal(r)
		if err != nil {
			return err
		}

		_, err = fmt.Printf("%s\n", text)
		return err
	}

	return c
}

func printProgress(stage string) { fmt.Fprintln(os.Stderr, "measuring:", stage) }
