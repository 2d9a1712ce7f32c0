package main

import (
	"fmt"
	"io"
	"log/slog"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node"
)

type recoveredOutput struct {
	Kept string `json:"kept"` // the folder as it was before
	consensus.Inspection
}

// clusterRecover lets the last node of a cluster go on alone.
func (a *app) clusterRecover() *cobra.Command {
	var file string
	var inspect bool
	var how consensus.Recovery
	c := &cobra.Command{
		Use: "recover --config FILE (--inspect | --lost ID,ID…)", Args: cobra.NoArgs,
		Short: "After most nodes were lost for good: look into a stopped node, or let it go on alone",
		Long: `For a cluster that has lost most of its nodes for good; docs/cluster.md has the procedure. The node of the configuration must
be stopped. With --inspect it only says how far its log goes: go on with the node that has the highest term and, of those, the highest
index. With --lost, which names every other node, it makes a cluster of this node alone, from a copy of the data folder
that is checked first; the folder is kept. The others never come back under their ids: new nodes join instead. The cluster
starts unsettled: it takes no events and signs nothing before it has asked other provinces what it had published.`,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := loadStopped(file)
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(a.err, &slog.HandlerOptions{Level: slog.LevelError}))
			if inspect {
				found, err := node.Inspect(cfg, log)
				if err != nil {
					return err
				}
				return a.emit(found, func(w io.Writer) { printInspection(w, found) })
			}
			out := recoveredOutput{Kept: cfg.DataDir + ".before-recover"}
			if out.Inspection, err = node.Recover(c.Context(), cfg, how, log); err != nil {
				return err
			}
			return a.emit(out, func(w io.Writer) {
				fmt.Fprintf(w, "%s goes on alone from entry %d of term %d; it is unsettled until the other provinces have been asked\n", out.Node, out.LastIndex, out.LastTerm)
				fmt.Fprintf(w, "start it with `hutong node --config %s`, then add nodes under new ids; %s is the folder as it was\n", file, out.Kept)
			})
		},
	}
	c.Flags().StringVar(&file, "config", "", "the configuration (YAML) of the node that goes on")
	c.Flags().BoolVar(&inspect, "inspect", false, "only say how far the node's log goes, and which nodes its cluster has")
	c.Flags().StringSliceVar(&how.Lost, "lost", nil, "ids of all other nodes, none of which comes back")
	c.Flags().BoolVar(&how.NoOtherProvince, "no-other-province", false, "state that no other province holds anything of this one: nobody is asked")
	c.MarkFlagsOneRequired("inspect", "lost")
	c.MarkFlagsMutuallyExclusive("inspect", "lost")
	return require(c, "config")
}

func printInspection(w io.Writer, f consensus.Inspection) {
	fmt.Fprintf(w, "%s: last entry is %d of term %d, newest snapshot %d, in %s\n", f.Node, f.LastIndex, f.LastTerm, f.Snapshot, f.DataDir)
	var t table
	t.row("node", "vote", "address")
	for _, m := range f.Members {
		t.row(m.ID, strconv.FormatBool(m.Voter), m.Address)
	}
	t.print(w)
}
