package operate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ClusterCommand returns `hutong cluster`.
func ClusterCommand() *cobra.Command {
	return cli.Group("cluster", "Show and change the members of a cluster", slices.Concat(
		cli.Section("To run the cluster:",
			clusterMembers(), clusterRecords(),
			clusterChange("transfer-leader", "Transfer leadership to a node (default: the most up-to-date one)", false, ""),
			clusterUpgrade()),
		cli.Section("To change nodes:",
			clusterToken(), clusterJoin(),
			clusterChange("promote", "Give a node a vote, once it has caught up", true, "even if the node is unreachable or behind"),
			clusterChange("demote", "Remove a node's vote; it continues to replicate and verify", true, "even if no majority is reachable afterwards"),
			clusterMove(),
			clusterChange("remove", "Remove a node permanently; its id cannot be reused", true, "even if no majority is reachable afterwards")),
		cli.Section("To recover:", clusterResync(), clusterRecover(), clusterGiveUp(), clusterLoss()),
	)...)
}

func clusterMembers() *cobra.Command {
	var file string
	c := cli.Command("members --node URL", cobra.NoArgs, "Show the nodes of the cluster with their progress and health")
	c.Long = `Shows the nodes of the cluster, their applied index, and their health as the leader sees it. If a node has been offline
for so long that it knows no current member, update its configuration with --write and restart it.`
	c.Flags().StringVar(&file, "write", "", "replace cluster.members in this configuration file")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		nodes, err := n.Members(c.Context(), token)
		if err == nil && file != "" {
			err = editConfig(c, file, func() error { return refreshMembers(file, nodes) })
		}
		if err != nil {
			return err
		}
		return cli.Emit(c, api.Cluster{Nodes: nodes}, func(w words.Printer) { printMembers(w, nodes) })
	})
}

func printMembers(w words.Printer, nodes []api.ClusterNode) {
	var t cli.Table
	t.Header("node", "role", "applied", "health", "address")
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
		var applied any = phrase.New("unreachable")
		if n.Reachable {
			applied = n.Applied
		}
		t.Row(n.ID, phrase.Word(role), applied, phrase.Word(n.Health), n.Address)
	}
	t.Print(w)
}

func clusterToken() *cobra.Command {
	var life time.Duration
	c := cli.Command("token --node URL", cobra.NoArgs, "Create a join token for one node and print it once; only its digest is stored")
	c.Flags().DurationVar(&life, "for", time.Hour, "lifetime of the token, at most 24h")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		out, err := n.NewJoinToken(c.Context(), token, life)
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) { w.Printf("%s\n", out.Token) })
	})
}

func clusterJoin() *cobra.Command {
	var file string
	var readOnly bool
	c := cli.Command("join --config FILE --node URL", cobra.NoArgs, "Add a node to the running cluster as a non-voter")
	c.Long = `Adds a node, created with hutong province add-node, to the running cluster and writes the current members into its
configuration. The node joins as a non-voter. Start it afterwards. The cluster promotes it once it has caught up, unless it
joined with --read-only or cluster.autopilot is off.

Every node holds the key that signs for the province. To verify in a city without it, run hutong mirror.`
	c.Flags().StringVar(&file, "config", "", "the configuration of the node that joins")
	c.Flags().BoolVar(&readOnly, "read-only", false, "never promote the node automatically; it only replicates and verifies")
	cli.Require(c, "config")
	return cli.WithNode(c, "a join token", func(n *client.Client, token string, _ []string) error {
		nodes, err := join(c, n, token, file, readOnly)
		if err != nil {
			return err
		}
		return cli.Emit(c, api.Cluster{Nodes: nodes}, func(w words.Printer) {
			printMembers(w, nodes)
			w.Printf("start it with `hutong node --config %s`; `hutong cluster members` shows its progress\n", file)
		})
	})
}

func join(c *cobra.Command, n *client.Client, token, file string, readOnly bool) ([]api.ClusterNode, error) {
	cfg, err := keydir.Parse(file, config.Parse)
	if err != nil {
		return nil, err
	}
	if cfg.Cluster.Bootstrap {
		return nil, fmt.Errorf("%s has cluster.bootstrap: true, so its node starts a cluster and cannot join one; create a joining node with `hutong province add-node`", file)
	}
	self := cfg.Self()
	nodes, err := n.Join(c.Context(), token, api.Join{ID: self.ID, Address: self.Address, ReadOnly: readOnly})
	if err != nil {
		return nil, err
	}
	if err = editConfig(c, file, func() error { return writeMembers(file, cfg, nodes) }); errors.Is(err, errSignedElsewhere) {
		cli.Stderr(c).Printf("%s\n", err) // the node has joined, and add-node has written the members that it knew
		return nodes, nil
	}
	return nodes, err
}

// refreshMembers writes the nodes of the cluster into the configuration of one of them.
func refreshMembers(file string, nodes []api.ClusterNode) error {
	cfg, err := keydir.Parse(file, config.Parse)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(nodes, func(n api.ClusterNode) bool { return n.ID == cfg.Node }) {
		return fmt.Errorf("%s belongs to %s, which is not a node of the cluster; create a joining node with `hutong province add-node`", file, cfg.Node)
	}
	if cfg.Cluster.ID == "" {
		return fmt.Errorf("%s has no cluster.id, so its members identify the cluster and must not change", file)
	}
	return writeMembers(file, cfg, nodes)
}

// writeMembers replaces the other members in a configuration. It preserves the rest of the file, including comments.
func writeMembers(file string, cfg *config.Config, nodes []api.ClusterNode) error {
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

// clusterChange returns promote, demote, remove or transfer-leader. If force is not empty, it is the help of --force.
func clusterChange(change, short string, needsID bool, force string) *cobra.Command {
	var in api.MemberChange
	args := cobra.ExactArgs(1)
	use := change + " ID --node URL"
	if !needsID {
		args, use = cobra.MaximumNArgs(1), change+" [ID] --node URL"
	}
	c := cli.Command(use, args, short)
	if force != "" {
		c.Flags().BoolVar(&in.Force, "force", false, force)
	}
	if change == "remove" {
		c.Flags().BoolVar(&in.LoseRecords, "lose-records", false, "even if the node has records of use that exist nowhere else, or does not respond")
	}
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, args []string) error {
		if len(args) > 0 {
			in.ID = args[0]
		}
		if err := n.ChangeMember(c.Context(), token, change, in); err != nil {
			return err
		}
		return cli.Emit(c, memberChangeOutput{change, in.ID}, func(w words.Printer) {
			w.Printf("done: %s %s\n", change, in.ID)
			if change == "remove" {
				w.Printf("Other provinces admit the node while the lists name it. Next, run `hutong province remove-node --dir DIR %s`.\n", in.ID)
			}
		})
	})
}

func clusterMove() *cobra.Command {
	var in api.MemberChange
	c := cli.Command("move ID --address HOST:PORT --node URL", cobra.ExactArgs(1),
		"Change a node's cluster address before it starts there")
	c.Long = `Changes a node's address in its cluster. Stop the node, run this command against another node, write the address into
cluster.members of the stopped node, and start it.

If so many nodes have moved that there is no leader, skip this command. Write all addresses into cluster.members of every node
(hutong province move-node does that) and start the nodes. The cluster then adopts the addresses automatically.`
	c.Flags().StringVar(&in.Address, "address", "", "advertised host:port for cluster traffic")
	cli.Require(c, "address")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, args []string) error {
		in.ID = args[0]
		if err := config.CheckAddress(in.Address); err != nil {
			return fmt.Errorf("--address: %w", err)
		}
		if err := n.ChangeMember(c.Context(), token, "move", in); err != nil {
			return err
		}
		return cli.Emitf(c, memberChangeOutput{"move", in.ID},
			"%s is now at %s; start it with a matching configuration\n", in.ID, in.Address)
	})
}
