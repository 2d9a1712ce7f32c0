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

type recoveredOutput struct {
	Kept string `json:"kept"` // the original data directory
	repair.Inspection
}

func clusterRecover() *cobra.Command {
	var inspect bool
	var how repair.RecoverOptions
	c := cli.Command("recover (--inspect | --lost ID,ID…)", cobra.NoArgs,
		"After the permanent loss of a majority: inspect a stopped node, or continue with it alone")
	c.Long = `Recovers a cluster that has permanently lost most of its nodes; see docs/operate/nodes.md. The node must be stopped.

--inspect shows the end of the node's log. Choose the node with the highest term and, among those, the highest index.

--lost names every other node and turns this node into a cluster of one. It works on a verified copy of the data directory and
keeps the original. The lost ids cannot be reused, so add new nodes. The cluster starts in recovery: it accepts no events and
signs nothing until it has asked the other provinces what it had published.`
	c.Flags().BoolVar(&inspect, "inspect", false, "only show the end of the node's log and the members of its cluster")
	c.Flags().StringSliceVar(&how.LostIDs, "lost", nil, "ids of all other nodes; none of them may return")
	c.Flags().BoolVar(
		&how.NoOtherProvince,
		"no-other-province",
		false,
		"declare that no other province has data of this one, and do not ask them",
	)
	cli.RequireExactlyOne(c, "inspect", "lost")
	return cli.WithStoppedNode(c, func(cfg *config.Config, _ []string) (err error) {
		progress := cli.NewProgress(c)
		log := progress.Logger(slog.LevelError)
		if inspect {
			found, err := node.Inspect(cfg, log)
			if err != nil {
				return err
			}

			return cli.Emit(c, found, func(w i18n.Printer) { printInspection(w, found) })
		}

		cli.PrintDir(c, cfg.DataDir)
		out := recoveredOutput{Kept: cfg.DataDir + ".before-recover"}
		limit.SetGoMemoryLimit() // for the cache of the audit
		how.Progress = progress.TrackItems(phrase.New("auditing batches"))
		out.Inspection, err = node.Recover(c.Context(), cfg, how, log)
		progress.Stop()
		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s continues alone from entry %d of term %d; %s\n",
				out.Node, out.LastIndex, out.LastTerm, afterRepair(how.NoOtherProvince))
			w.Printf(
				"start it with `hutong node run --config %s`, then add nodes under new ids; the original data directory is %s\n",
				configPath(c, cfg),
				out.Kept,
			)
		})
	})
}

// configPath returns the file of cfg, however the command found it.
func configPath(c *cobra.Command, cfg *config.Config) string {
	return cmp.Or(c.Flag("config").Value.String(), cfg.Path(config.NodeFile))
}

// afterRepair says what a restored or recovered cluster does before it signs again.
func afterRepair(noOtherProvince bool) phrase.Text {
	if noOtherProvince {
		return phrase.New("it does not wait for other provinces; once it runs, read `hutong status loss`")
	}

	return phrase.New("it is recovering until it has asked the other provinces")
}

func printInspection(w i18n.Printer, f repair.Inspection) {
	w.Printf("%s: last entry is %d of term %d, newest snapshot %d, in %s\n",
		f.Node, f.LastIndex, f.LastTerm, f.Snapshot, f.DataDir)
	var t cli.Table
	t.AddHeader("node", "vote", "address")
	for _, m := range f.Members {
		t.AddRow(m.ID, phrase.Word(strconv.FormatBool(m.Voter)), m.Address)
	}

	t.Print(w)
}

func clusterResync() *cobra.Command {
	var from string
	c := cli.Command(
		"resync [--from ID]",
		cobra.NoArgs,
		"Replace a stopped node's state with the majority's; the node keeps its vote",
	)
	c.Long = `Repairs a node that stopped with exit code 81 because its state diverged from the majority, or a cluster whose nodes
disagree without a majority; see docs/operate/nodes.md. This node must be stopped and the others must be running. First install the
version of hutong that they run. The command copies the state on which a majority of all voters agrees, or the state of the
node named by --from. The node keeps its Raft log, its vote and its id.`
	c.Flags().StringVar(&from, "from", "", "id of the node with the correct state, if no majority agrees")
	return cli.WithNodeData(cli.MarkMutating(c), cli.ReadNodePassphrase, func(cfg *config.Config, _ []string) error {
		progress := cli.NewProgress(c)
		report := progress.TrackBytes(phrase.New("downloading"))
		done, err := node.Resync(c.Context(), cfg, from, report, progress.Logger(slog.LevelError))
		progress.Stop()
		if err != nil {
			return err
		}

		return cli.Emit(c, done, func(w i18n.Printer) {
			if done.From == "" {
				w.Printf(
					"%s agrees with the majority, nothing was replaced; start it with `hutong node run --config %s`\n",
					done.Node, configPath(c, cfg),
				)
				return
			}

			w.Printf("%s has the state of %s, at entry %d; start it with `hutong node run --config %s`\n",
				done.Node, done.From, done.Entry, configPath(c, cfg))
		})
	})
}
