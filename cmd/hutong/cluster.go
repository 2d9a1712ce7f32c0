package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
)

// cluster changes who is in a province's cluster.
func clusterCommand() *cobra.Command {
	return group("cluster", "The nodes of a cluster: who they are, who joins, who goes",
		clusterMembers(), clusterToken(), clusterJoin(), clusterRecover(), clusterResync(),
		clusterChange("promote", "Give a node a vote, once it has caught up", true, "also when it does not answer or is behind"),
		clusterChange("demote", "Take a node's vote; it goes on reading and judging", true, "also when no majority answers afterwards"),
		clusterChange("remove", "Take a node out for good: its id never comes back", true, "also when no majority answers afterwards"),
		clusterMove(),
		clusterChange("transfer-leader", "Make a node the leader, or whichever is furthest", false, ""))
}

func clusterMembers() *cobra.Command {
	var file string
	c := command("members --node URL", cobra.NoArgs, "Show the nodes of the cluster, how far each is and how it does")
	c.Long = `Shows the nodes of the cluster, how far each is, and whether the leader finds it healthy. With --write it also writes them
into the configuration of a node that was away for so long that it knows nobody any more; then start that node again.`
	c.Flags().StringVar(&file, "write", "", "a node's configuration, whose cluster.members are replaced by these")
	return withNode(c, operatorToken, func(n *client.Client, token string, _ []string) error {
		nodes, err := n.Members(c.Context(), token)
		if err == nil && file != "" {
			err = refreshMembers(file, nodes)
		}
		if err != nil {
			return err
		}
		return emit(c, httpapi.Cluster{Nodes: nodes}, func(w io.Writer) { printMembers(w, nodes) })
	})
}

func printMembers(w io.Writer, nodes []httpapi.ClusterNode) {
	var t table
	t.row("node", "role", "applied", "health", "address")
	for _, n := range nodes {
		role := "no vote"
		switch {
		case n.Leader:
			role = "leader"
		case n.Voter:
			role = "vote"
		case n.ReadOnly:
			role = "reads only"
		}
		applied := "no answer"
		if n.Reachable {
			applied = strconv.FormatUint(n.Applied, 10)
		}
		t.row(n.ID, role, applied, n.Health, n.Address)
	}
	t.print(w)
}

func clusterToken() *cobra.Command {
	var life time.Duration
	c := command("token --node URL", cobra.NoArgs, "Make a token with which one node may join, and print it once; only its digest is kept")
	c.Flags().DurationVar(&life, "for", time.Hour, "how long it is good for, at most 24h")
	return withNode(c, operatorToken, func(n *client.Client, token string, _ []string) error {
		out, err := n.NewJoinToken(c.Context(), token, life)
		if err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) { fmt.Fprintln(w, out.Token) })
	})
}

func clusterJoin() *cobra.Command {
	var file string
	var readOnly bool
	c := command("join --config FILE --node URL", cobra.NoArgs, "Let the node of a configuration into the running cluster, without a vote")
	c.Long = `Lets the node of a configuration, made by hutong province add-node, into the running cluster and writes the
nodes that the cluster has now into the configuration. It joins without a vote. Start it; the cluster gives it a vote once it has
caught up, unless it joined with --read-only or cluster.autopilot is off.`
	c.Flags().StringVar(&file, "config", "", "the configuration of the node that joins")
	c.Flags().BoolVar(&readOnly, "read-only", false, "it never gets a vote by itself: it only reads and judges")
	require(c, "config")
	return withNode(c, "a join token", func(n *client.Client, token string, _ []string) error {
		nodes, err := join(c.Context(), n, token, file, readOnly)
		if err != nil {
			return err
		}
		return emit(c, httpapi.Cluster{Nodes: nodes}, func(w io.Writer) {
			printMembers(w, nodes)
			fmt.Fprintf(w, "start it with `hutong node --config %s`; `hutong cluster members` tells how it does\n", file)
		})
	})
}

func join(ctx context.Context, n *client.Client, token, file string, readOnly bool) ([]httpapi.ClusterNode, error) {
	cfg, err := keydir.Parse(file, config.Parse)
	if err != nil {
		return nil, err
	}
	if cfg.Cluster.Bootstrap {
		return nil, fmt.Errorf("%s says cluster.bootstrap: true: its node founds a cluster and cannot join one; `hutong province add-node` makes one that can", file)
	}
	self := cfg.Self()
	nodes, err := n.Join(ctx, token, httpapi.Join{ID: self.ID, Address: self.Address, ReadOnly: readOnly})
	if err != nil {
		return nil, err
	}
	return nodes, writeMembers(file, cfg, nodes)
}

// refreshMembers writes the nodes of the cluster into the configuration of one of them.
func refreshMembers(file string, nodes []httpapi.ClusterNode) error {
	cfg, err := keydir.Parse(file, config.Parse)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(nodes, func(n httpapi.ClusterNode) bool { return n.ID == cfg.Node }) {
		return fmt.Errorf("%s is of %s, which is no node of the cluster; `hutong province add-node` makes one that can join", file, cfg.Node)
	}
	if cfg.Cluster.ID == "" {
		return fmt.Errorf("%s has no cluster.id: its members stand for the cluster and must stay", file)
	}
	return writeMembers(file, cfg, nodes)
}

// writeMembers replaces the members in a configuration and keeps its own node as it is, and all else with its comments.
func writeMembers(file string, cfg *config.Config, nodes []httpapi.ClusterNode) error {
	known := map[string]config.Member{}
	for _, m := range cfg.Cluster.Members {
		known[m.ID] = m
	}
	var members []config.Member
	for _, n := range nodes {
		if n.ID != cfg.Node {
			was, named := known[n.ID]
			members = append(members, config.Member{ID: n.ID, Address: n.Address, Joined: was.Joined || !named})
		}
	}
	return config.SetMembers(file, append(members, cfg.Self()))
}

type memberChangeOutput struct {
	Change string `json:"change"`
	Node   string `json:"node,omitzero"`
}

// clusterChange is a command for one node of the cluster.
func clusterChange(change, short string, needsID bool, force string) *cobra.Command {
	var in httpapi.MemberChange
	args := cobra.ExactArgs(1)
	use := change + " ID --node URL"
	if !needsID {
		args, use = cobra.MaximumNArgs(1), change+" [ID] --node URL"
	}
	c := command(use, args, short)
	if force != "" {
		c.Flags().BoolVar(&in.Force, "force", false, force)
	}
	return withNode(c, operatorToken, func(n *client.Client, token string, args []string) error {
		if len(args) > 0 {
			in.ID = args[0]
		}
		if err := n.ChangeMember(c.Context(), token, change, in); err != nil {
			return err
		}
		return emit(c, memberChangeOutput{change, in.ID}, func(w io.Writer) {
			fmt.Fprintf(w, "done: %s %s\n", change, in.ID)
			if change == "remove" {
				fmt.Fprintf(w, "The other provinces admit it until the lists no longer name it: `hutong province remove-node --dir DIR %s` comes next.\n", in.ID)
			}
		})
	})
}

// clusterMove gives a node another address.
func clusterMove() *cobra.Command {
	var in httpapi.MemberChange
	c := command("move ID --address HOST:PORT --node URL", cobra.ExactArgs(1),
		"Give a node another address in its cluster, before it is started there")
	c.Long = `Gives a node another address in its cluster. Stop the node, run this through another one, write the address into cluster.members of
its configuration, and start it. Where so many nodes have new addresses that there is no leader, this is not needed: write all of them into
cluster.members of every node and start the nodes; the cluster then agrees on them by itself. hutong province move-node writes such
configurations.`
	c.Flags().StringVar(&in.Address, "address", "", "host:port of its cluster traffic, as the others reach it")
	require(c, "address")
	return withNode(c, operatorToken, func(n *client.Client, token string, args []string) error {
		in.ID = args[0]
		if err := config.CheckAddress(in.Address); err != nil {
			return fmt.Errorf("--address: %w", err)
		}
		if err := n.ChangeMember(c.Context(), token, "move", in); err != nil {
			return err
		}
		return emitf(c, memberChangeOutput{"move", in.ID},
			"%s is at %s from now on; start it with a configuration that says so\n", in.ID, in.Address)
	})
}
