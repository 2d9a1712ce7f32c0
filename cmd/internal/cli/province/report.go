package province

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// exitPending is the exit code when nothing failed, but a signature, a delivery or a restart is
// still needed.
const exitPending = cli.ExitIndeterminate

// A display is the rollout.Display of a command.
type display struct{ cmd *cobra.Command }

func (d display) Printf(format string, args ...any) {
	cli.PreviewPrinter(d.cmd).Printf(format, args...)
}

func (d display) Warnf(format string, args ...any) { cli.Stderr(d.cmd).Printf(format, args...) }

func (d display) ShowWait(name phrase.Text) (stop func()) { return cli.ShowWait(d.cmd, name) }

func (d display) ShowTransfer(_ context.Context, t rollout.Transfer) (_ context.Context, stop func()) {
	return cli.ShowTransfer(d.cmd, cli.Transfer(t)) // the context is always the command's
}

func printNodes(w i18n.Printer, r *rollout.Report) {
	for _, n := range r.Nodes {
		w.Printf("%s %s\n", n.Node, n.Summary)
	}
}

// printOutcome prints what the nodes have after a publication.
func printOutcome(w i18n.Printer, r *rollout.Report) {
	printNodes(w, r)
	if r.InForce && r.Docs.List != nil {
		w.Printf("In force: trust list %d, valid until %s, and province settings %d.\n",
			r.Number, r.Docs.List.NextUpdate, r.Settings)
	}
}

// emitReport prints the result of a publication, and returns an error that carries its exit code.
func emitReport(c *cobra.Command, r *rollout.Report) error {
	err := cli.Emit(c, r, func(w i18n.Printer) { printOutcome(w, r) })
	resultErr := reportProblems(c, r) // prints the problems even if standard output has failed
	if err != nil {
		return err
	}

	return resultErr
}

// reportProblems prints the problems, and returns an error that carries their exit code. The first
// failure decides that code.
func reportProblems(c *cobra.Command, r *rollout.Report) error {
	for _, problem := range r.Problems {
		cli.Stderr(c).Printf("not in force yet: %s\n", problem)
	}

	switch {
	case r.Failure != nil:
		return cli.ExitCodeError(cli.ExitCode(r.Failure))
	case len(r.Problems) > 0:
		return cli.ExitCodeError(exitPending)
	}

	return nil
}
