package operate

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

func newClusterGiveUpCommand() *cobra.Command {
	c := cli.Command("give-up CODE", cobra.ExactArgs(1),
		"Let a recovery finish without a province that cannot respond, at the risk of losing revocations")
	acceptLoss := c.Flags().Bool("accept-loss", false,
		"accept the loss of any published changes that only that province has")
	return cli.WithNode(
		cli.MarkMutating(c),
		cli.OperatorTokenUsage,
		func(n *client.Client, token string, args []string) error {
			province, err := trust.ParseProvince(args[0])
			if err != nil {
				return err
			}

			if !*acceptLoss {
				return trust.Refuse(
					trust.NotReady,
					"published revocations that only %s has would be lost, and their credentials would be valid again. "+
						"If that province comes back with them, this province will need a new epoch. Follow a directory from one of its mirrors if there is one, or run the command again with --accept-loss",
					province,
				)
			}

			out := api.GiveUpRequest{Province: province}
			if err := n.ChangeMember(c.Context(), token, "give-up", out); err != nil {
				return err
			}

			return cli.Emitf(c, out,
				"the recovery no longer waits for %s; ask every authority to resend its recent changes\n", province)
		},
	)
}
