package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
)

// cluster changes who is in a province's cluster.
func (a *app) cluster() *cobra.Command {
	return group("cluster", "The nodes of a cluster: who they are, who joins, who goes",
		a.clusterMembers(), a.clusterToken(), a.clusterJoin(), a.clusterRecover(), a.clusterResync(),
		a.clusterChange("promote", "Give a node a vote, once it has caught up", true, "also when it does not answer or is behind"),
		a.clusterChange("demote", "Take a node's vote; it goes on reading and judging", true, "also when no majority answers afterwards"),
		a.clusterChange("remove", "Take a node out for good: its id never comes back", true, "also when no majority answers afterwards"),
		a.clusterMove(),
		a.clusterChange("transfer-leader", "Make a node the leader, or whichever is furthest", false, ""))
}

// through are the flags of a command that speaks to a node with a token.
type through struct{ node, tokenFile string }

func (t *through) flags(c *cobra.Command, whose string) {
	c.Flags().StringVar(&t.node, "node", "", "address of any node of the cluster, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&t.tokenFile, "token-file", "", "file with "+whose+" (else the environment's "+tokenVariable+")")
}

// do calls f with a client and the token.
func (t *through) do(f func(n *client.Client, token string) error) error {
	text, err := token(t.tokenFile)
	if err != nil {
		return err
	}
	n, err := client.New(t.node)
	if err != nil {
		return err
	}
	defer n.Close()
	return f(n, text)
}

const operators = "an operator's access token"

func (a *app) clusterMembers() *cobra.Command {
	var t through
	var file string
	c := &cobra.Command{
		Use: "members --node URL", Args: cobra.NoArgs, Short: "Show the nodes of the cluster, how far each is and how it does",
		Long: `Shows the nodes of the cluster, how far each is, and whether the leader finds it healthy. With --write it also writes them
into the configuration of a node that was away for so long that it knows nobody any more; then start that node again.`,
		RunE: func(c *cobra.Command, _ []string) error {
			return t.do(func(n *client.Client, token string) error {
				nodes, err := n.Members(c.Context(), token)
				if err == nil && file != "" {
					err = refreshMembers(file, nodes)
				}
				if err != nil {
					return err
				}
				return a.emit(httpapi.Cluster{Nodes: nodes}, func(w io.Writer) { printMembers(w, nodes) })
			})
		},
	}
	t.flags(c, operators)
	c.Flags().StringVar(&file, "write", "", "a node's configuration, whose cluster.members are replaced by these")
	return require(c, "node")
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

func (a *app) clusterToken() *cobra.Command {
	var t through
	var life time.Duration
	c := &cobra.Command{
		Use: "token --node URL", Args: cobra.NoArgs,
		Short: "Make a token with which one node may join, and print it once; only its digest is kept",
		RunE: func(c *cobra.Command, _ []string) error {
			return t.do(func(n *client.Client, token string) error {
				out, err := n.NewJoinToken(c.Context(), token, life)
				if err != nil {
					return err
				}
				return a.emit(out, func(w io.Writer) { fmt.Fprintln(w, out.Token) })
			})
		},
	}
	t.flags(c, operators)
	c.Flags().DurationVar(&life, "for", time.Hour, "how long it is good for, at most 24h")
	return require(c, "node")
}

func (a *app) clusterJoin() *cobra.Command {
	var t through
	var file string
	var readOnly bool
	c := &cobra.Command{
		Use: "join --config FILE --node URL", Args: cobra.NoArgs,
		Short: "Let the node of a configuration into the running cluster, without a vote",
		Long: `Lets the node of a configuration, made by hutong province add-node, into the running cluster and writes the
nodes that the cluster has now into the configuration. It joins without a vote. Start it; the cluster gives it a vote once it has
caught up, unless it joined with --read-only or cluster.autopilot is off.`,
		RunE: func(c *cobra.Command, _ []string) error {
			return t.do(func(n *client.Client, token string) error {
				nodes, err := join(c.Context(), n, token, file, readOnly)
				if err != nil {
					return err
				}
				return a.emit(httpapi.Cluster{Nodes: nodes}, func(w io.Writer) {
					printMembers(w, nodes)
					fmt.Fprintf(w, "start it with `hutong node --config %s`; `hutong cluster members` tells how it does\n", file)
				})
			})
		},
	}
	t.flags(c, "a join token")
	c.Flags().StringVar(&file, "config", "", "the configuration of the node that joins")
	c.Flags().BoolVar(&readOnly, "read-only", false, "it never gets a vote by itself: it only reads and judges")
	return require(c, "node", "config")
}

func join(ctx context.Context, n *client.Client, token, file string, readOnly bool) ([]httpapi.ClusterNode, error) {
	cfg, err := readConfig(file)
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

// readConfig reads a configuration that is to be written again: paths stay as they are.
func readConfig(file string) (*config.Config, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	return cfg, nil
}

// refreshMembers writes the nodes of the cluster into the configuration of one of them.
func refreshMembers(file string, nodes []httpapi.ClusterNode) error {
	cfg, err := readConfig(file)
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
func (a *app) clusterChange(change, short string, needsID bool, force string) *cobra.Command {
	var t through
	var in httpapi.MemberChange
	args := cobra.ExactArgs(1)
	use := change + " ID --node URL"
	if !needsID {
		args, use = cobra.MaximumNArgs(1), change+" [ID] --node URL"
	}
	c := &cobra.Command{
		Use: use, Short: short, Args: args,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				in.ID = args[0]
			}
			return t.do(func(n *client.Client, token string) error {
				if err := n.ChangeMember(c.Context(), token, change, in); err != nil {
					return err
				}
				return a.emit(memberChangeOutput{change, in.ID}, func(w io.Writer) {
					fmt.Fprintf(w, "done: %s %s\n", change, in.ID)
					if change == "remove" {
						fmt.Fprintf(w, "The other provinces admit it until the lists no longer name it: `hutong province remove-node --dir DIR %s` comes next.\n", in.ID)
					}
				})
			})
		},
	}
	t.flags(c, operators)
	if force != "" {
		c.Flags().BoolVar(&in.Force, "force", false, force)
	}
	return require(c, "node")
}

// clusterMove gives a node another address.
func (a *app) clusterMove() *cobra.Command {
	var t through
	var in httpapi.MemberChange
	c := &cobra.Command{
		Use: "move ID --address HOST:PORT --node URL", Args: cobra.ExactArgs(1),
		Short: "Give a node another address in its cluster, before it is started there",
		Long: `Gives a node another address in its cluster. Stop the node, run this through another one, write the address into cluster.members of
its configuration, and start it. Where so many nodes have new addresses that there is no leader, this is not needed: write all of them into
cluster.members of every node and start the nodes; the cluster then agrees on them by itself. hutong province move-node writes such
configurations.`,
		RunE: func(c *cobra.Command, args []string) error {
			in.ID = args[0]
			if err := config.CheckAddress(in.Address); err != nil {
				return fmt.Errorf("--address: %w", err)
			}
			return t.do(func(n *client.Client, token string) error {
				if err := n.ChangeMember(c.Context(), token, "move", in); err != nil {
					return err
				}
				return a.emit(memberChangeOutput{"move", in.ID}, func(w io.Writer) {
					fmt.Fprintf(w, "%s is at %s from now on; start it with a configuration that says so\n", in.ID, in.Address)
				})
			})
		},
	}
	t.flags(c, operators)
	c.Flags().StringVar(&in.Address, "address", "", "host:port of its cluster traffic, as the others reach it")
	return require(c, "node", "address")
}
