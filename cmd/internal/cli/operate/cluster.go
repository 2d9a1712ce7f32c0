package operate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ClusterCommand returns `hutong cluster`.
func ClusterCommand() *cobra.Command {
	return cli.Group("cluster", "Manage and repair a cluster", slices.Concat(
		cli.HelpSection("To run the cluster:",
			newClusterTransferLeaderCommand(), newClusterUpgradeCommand(), newClusterRoleCommand(),
			newClusterFetchCRLsCommand()),
		cli.HelpSection("To recover:",
			newClusterResyncCommand(), newClusterRecoverCommand(), newClusterGiveUpCommand()),
	)...)
}

type memberChangeOutput struct {
	Change string `json:"change"`
	Node   string `json:"node,omitzero"`
}

func changeMember(c *cobra.Command, n *client.Client, token, operation string, request api.MemberChange) error {
	if err := n.ChangeMember(c.Context(), token, operation, request); err != nil {
		return err
	}

	return cli.Emitf(c, memberChangeOutput{operation, request.ID}, "done: %s %s\n",
		phrase.TermOf("membership", operation), request.ID)
}

func newClusterTransferLeaderCommand() *cobra.Command {
	c := cli.Command("transfer-leader [ID]", cobra.MaximumNArgs(1),
		"Transfer leadership to a node (default: the most up-to-date one)")
	return cli.WithNode(
		cli.MarkMutating(c),
		cli.OperatorTokenUsage,
		func(n *client.Client, token string, args []string) error {
			return changeMember(c, n, token, "transfer-leader", api.MemberChange{ID: strings.Join(args, "")})
		},
	)
}

// operationsByRole maps a role to the membership operation that leads to it.
var operationsByRole = map[string]string{"voter": "promote", "non-voter": "demote"}

func newClusterRoleCommand() *cobra.Command {
	c := cli.Command("role ID voter|non-voter", cobra.ExactArgs(2),
		"Make a node a voter or a non-voter; a non-voter continues to replicate and verify")
	force := c.Flags().Bool("force", false,
		"change the role even if the node is unreachable or behind, or if no majority would be reachable afterwards")
	return cli.WithNode(
		cli.MarkMutating(c),
		cli.OperatorTokenUsage,
		func(n *client.Client, token string, args []string) error {
			id := args[0]
			operation := operationsByRole[args[1]]
			if operation == "" {
				return fmt.Errorf("invalid role %.20q: must be voter or non-voter", args[1])
			}

			return changeMember(c, n, token, operation, api.MemberChange{ID: id, Force: *force})
		},
	)
}
