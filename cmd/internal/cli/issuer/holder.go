package issuer

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

// HolderCommand replaces the holders' platform for trials.
func HolderCommand() *cobra.Command {
	return cli.Group("holder", "For holders: codes that allow a question", holderCode())
}

func holderCode() *cobra.Command {
	var q api.HolderCodeRequest
	c := cli.Command("code --node URL --province CODE --authority USCC --purpose TEXT IDENTIFIER", cobra.ExactArgs(1),
		"As the holders' platform, allow one question about a credential within ten minutes")
	cli.ParsedFlag(c, &q.Province, trust.ParseProvince, "province", "", "the asker's province")
	c.Flags().StringVar(&q.Authority, "authority", "", "unified social credit code of the asker")
	c.Flags().StringVar(&q.Purpose, "purpose", "", "the exact purpose that the asker will state")
	cli.ParsedFlag(c, &q.Operation, cli.OneOf(ask.Info, ask.Copy), "operation", "", "info or copy (default: either)")
	c.Flags().IntVar(&q.CopyDays, "copy-days", 30, "the longest life of a copy: 1 to 90")
	cli.Require(c, "province", "authority", "purpose")
	return cli.WithNode(c, "the platform's access token", func(n *client.Client, token string, args []string) error {
		q.Identifier = args[0]
		code, err := n.HolderCode(c.Context(), token, q)
		if err != nil {
			return err
		}
		return cli.Emitf(c, code, "%s\n", code.HolderCode)
	})
}
