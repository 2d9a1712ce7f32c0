package operate

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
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
			clusterChange("promote", "Give a node a vote, once it has caught up", true, "even if the node is unreachable or behind"),
			clusterChange("demote", "Remove a node's vote; it continues to replicate and verify", true, "even if no majority is reachable afterwards")),
		cli.Section("To recover:", clusterResync(), clusterRecover(), clusterGiveUp(), clusterLoss()),
	)...)
}

func clusterMembers() *cobra.Command {
	c := cli.Command("members --node URL", cobra.NoArgs, "Show the nodes of the cluster with their progress and health")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		nodes, err := n.Members(c.Context(), token)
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

type memberChangeOutput struct {
	Change string `json:"change"`
	Node   string `json:"node,omitzero"`
}

// clusterChange returns promote, demote or transfer-leader. If force is not empty, it is the help of --force.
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
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, args []string) error {
		if len(args) > 0 {
			in.ID = args[0]
		}
		if err := n.ChangeMember(c.Context(), token, change, in); err != nil {
			return err
		}
		return cli.Emit(c, memberChangeOutput{change, in.ID}, func(w words.Printer) {
			w.Printf("done: %s %s\n", change, in.ID)
		})
	})
}
