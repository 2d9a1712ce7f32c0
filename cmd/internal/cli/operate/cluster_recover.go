package operate

import (
	"cmp"
	"log/slog"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/trust/phrase"
)

type recoverOutput struct {
	Kept string `json:"kept"` // the original data directory
	repair.Inspection
}

func newClusterRecoverCommand() *cobra.Command {
	var inspectOnly bool
	var opts repair.RecoverOptions
	c := cli.Command("recover (--inspect | --lost ID,ID…)", cobra.NoArgs,
		"Recover from the permanent loss of a majority: inspect a stopped node, or continue with that node alone")
	c.Long = `Recovers a cluster that has permanently lost most of its nodes; see docs/reference/nodes.md. The
node must be stopped.

--inspect shows the end of the node's log. Choose the node with the highest term and, among
those, the highest index.

--lost lists all the other nodes and turns this node into a single-node cluster. It works on a
verified copy of the data directory and keeps the original. The lost ids cannot be reused, so
add nodes with new ids. The cluster starts in recovery: it accepts no events and signs nothing
until it has asked the other provinces what it had published.`
	c.Flags().
		BoolVar(&inspectOnly, "inspect", false, "only show the end of the node's log and the members of its cluster")
	c.Flags().StringSliceVar(&opts.LostIDs, "lost", nil, "ids of all the other nodes, which must never come back")
	c.Flags().BoolVar(&opts.NoOtherProvince, "no-other-province", false,
		"declare that no other province has this province's data, and do not ask them for it")
	cli.RequireExactlyOne(c, "inspect", "lost")
	return cli.WithNodeDataAndKeys(c, func(cfg *config.Config, _ []string) (err error) {
		progress := cli.NewProgress(c)
		log := progress.Logger(slog.LevelError)
		if inspectOnly {
			inspection, err := node.Inspect(cfg, log)
			if err != nil {
				return err
			}

			return cli.Emit(c, inspection, func(w i18n.Printer) { printInspection(w, inspection) })
		}

		cli.PrintTargetDir(c, cfg.DataDir)
		out := recoverOutput{Kept: cfg.DataDir + ".before-recover"}
		limit.SetGoMemoryLimit() // for the audit's cache
		opts.Progress = progress.TrackItems(phrase.New("auditing batches"))
		out.Inspection, err = node.Recover(c.Context(), cfg, opts, log)
		progress.Stop()
		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s continues alone from entry %d of term %d; %s\n",
				out.Node, out.LastIndex, out.LastTerm, recoveryNote(opts.NoOtherProvince))
			w.Printf("start it with `hutong node run --config %s`, then add nodes with new ids; the original data directory is %s\n",
				configPath(c, cfg), out.Kept)
		})
	})
}

// configPath returns the file of cfg, however the command found it.
func configPath(c *cobra.Command, cfg *config.Config) string {
	return cmp.Or(c.Flag("config").Value.String(), cfg.Path(config.NodeFile))
}

// recoveryNote says what a restored or recovered cluster does before it signs again.
func recoveryNote(noOtherProvince bool) phrase.Text {
	if noOtherProvince {
		return phrase.New("the cluster will not wait for other provinces; once it is running, check `hutong status loss`")
	}

	return phrase.New("the cluster stays in recovery until it has asked the other provinces")
}

func printInspection(w i18n.Printer, inspection repair.Inspection) {
	w.Printf("%s: last entry is %d of term %d, newest snapshot %d, in %s\n",
		inspection.Node, inspection.LastIndex, inspection.LastTerm, inspection.Snapshot, inspection.DataDir)
	var t cli.Table
	t.AddHeader("node", "vote", "address")
	for _, m := range inspection.Members {
		t.AddRow(m.ID, phrase.Word(strconv.FormatBool(m.Voter)), m.Address)
	}

	t.Print(w)
}

func newClusterResyncCommand() *cobra.Command {
	var sourceNodeID string
	c := cli.Command("resync [--from ID]", cobra.NoArgs,
		"Replace a stopped node's state with the majority's; the node keeps its vote")
	c.Long = `Repairs a node that stopped with exit code 81 because its state diverged from the majority, or
a cluster whose nodes disagree with no majority; see docs/reference/nodes.md.

This node must be stopped and the others must be running. First install the same version
of hutong as on the other nodes. The command copies the state that a majority of all voters agree
on, or the state of the node that you specify with --from. This node keeps its Raft log, its
vote and its id.`
	c.Flags().StringVar(&sourceNodeID, "from", "", "id of the node with the correct state, if no majority agrees")
	return cli.WithNodeData(cli.MarkMutating(c), cli.ReadNodePassphrase, func(cfg *config.Config, _ []string) error {
		progress := cli.NewProgress(c)
		reportProgress := progress.TrackBytes(phrase.New("downloading"))
		result, err := node.Resync(c.Context(), cfg, sourceNodeID, reportProgress, progress.Logger(slog.LevelError))
		progress.Stop()
		if err != nil {
			return err
		}

		return cli.Emit(c, result, func(w i18n.Printer) {
			if result.From == "" {
				w.Printf("%s agrees with the majority, so nothing was replaced; start it with `hutong node run --config %s`\n",
					result.Node, configPath(c, cfg))
				return
			}

			w.Printf("%s now has the state of %s, at entry %d; start it with `hutong node run --config %s`\n",
				result.Node, result.From, result.Entry, configPath(c, cfg))
		})
	})
}
