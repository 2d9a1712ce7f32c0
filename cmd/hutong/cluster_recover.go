package main

import (
	"fmt"
	"io"
	"log/slog"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
)

type recoveredOutput struct {
	Kept string `json:"kept"` // the folder as it was before
	repair.Inspection
}

// clusterRecover lets the last node of a cluster go on alone.
func clusterRecover() *cobra.Command {
	var inspect bool
	var how repair.RecoverOptions
	c := command("recover --config FILE (--inspect | --lost ID,ID…)", cobra.NoArgs,
		"After most nodes were lost for good: look into a stopped node, or let it go on alone")
	c.Long = `For a cluster that has lost most of its nodes for good; docs/cluster.md has the procedure. The node of the configuration must
be stopped. With --inspect it only says how far its log goes: go on with the node that has the highest term and, of those, the highest
index. With --lost, which names every other node, it makes a cluster of this node alone, from a copy of the data folder
that is checked first; the folder is kept. The others never come back under their ids: new nodes join instead. The cluster
starts unsettled: it takes no events and signs nothing before it has asked other provinces what it had published.`
	c.Flags().BoolVar(&inspect, "inspect", false, "only say how far the node's log goes, and which nodes its cluster has")
	c.Flags().StringSliceVar(&how.Lost, "lost", nil, "ids of all other nodes, none of which comes back")
	c.Flags().BoolVar(&how.NoOtherProvince, "no-other-province", false, "state that no other province holds anything of this one: nobody is asked")
	exactlyOne(c, "inspect", "lost")
	return withStoppedNode(c, func(cfg *config.Config, _ []string) (err error) {
		log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelError}))
		if inspect {
			found, err := node.Inspect(cfg, log)
			if err != nil {
				return err
			}
			return emit(c, found, func(w io.Writer) { printInspection(w, found) })
		}
		out := recoveredOutput{Kept: cfg.DataDir + ".before-recover"}
		if out.Inspection, err = node.Recover(c.Context(), cfg, how, log); err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "%s goes on alone from entry %d of term %d; it is unsettled until the other provinces have been asked\n", out.Node, out.LastIndex, out.LastTerm)
			fmt.Fprintf(w, "start it with `hutong node --config %s`, then add nodes under new ids; %s is the folder as it was\n", c.Flag("config").Value, out.Kept)
		})
	})
}

func printInspection(w io.Writer, f repair.Inspection) {
	fmt.Fprintf(w, "%s: last entry is %d of term %d, newest snapshot %d, in %s\n", f.Node, f.LastIndex, f.LastTerm, f.Snapshot, f.DataDir)
	var t table
	t.row("node", "vote", "address")
	for _, m := range f.Members {
		t.row(m.ID, strconv.FormatBool(m.Voter), m.Address)
	}
	t.print(w)
}

// clusterResync gives a node that decided otherwise than the others their state.
func clusterResync() *cobra.Command {
	var from string
	c := command("resync --config FILE [--from ID]", cobra.NoArgs, "Give a stopped node the state of the majority; it keeps its vote")
	c.Long = `For a node that stopped with exit code 81 because a majority of its cluster had decided otherwise, and for a cluster whose nodes
disagree without a majority; docs/cluster.md has the procedure. The node of the configuration must be stopped; the others run. First
install the version of hutong that they run. The command takes the state on which a majority of all voters agrees, or, with --from,
that of the node whose state you found right. The Raft log and the vote stay, so the node goes on under its id.`
	c.Flags().StringVar(&from, "from", "", "id of the node whose state is right, where no majority agrees")
	return withStoppedNode(c, func(cfg *config.Config, _ []string) (err error) {
		done, err := node.Resync(c.Context(), cfg, from, slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelError})))
		if err != nil {
			return err
		}
		return emit(c, done, func(w io.Writer) {
			if done.From == "" {
				fmt.Fprintf(w, "%s agrees with the majority, nothing was replaced; start it with `hutong node --config %s`\n", done.Node, c.Flag("config").Value)
				return
			}
			fmt.Fprintf(w, "%s has the state of %s, at entry %d; start it with `hutong node --config %s`\n", done.Node, done.From, done.Entry, c.Flag("config").Value)
		})
	})
}
