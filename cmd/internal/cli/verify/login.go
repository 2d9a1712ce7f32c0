package verify

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
)

// LoginCommand returns `hutong login`.
func LoginCommand() *cobra.Command {
	c := cli.Command("login [--login FILE]", cobra.NoArgs,
		"Print a single-use code for signing in to the console, valid for two minutes")
	node := cli.NodeFlag(c)
	cli.LoginOnlyFlags(c)
	return cli.SetAction(c, func([]string) error {
		code, err := cli.CallNode(*node, func(n *client.Client) (string, error) {
			return client.ConsoleSignInCode(c.Context(), n)
		})
		if err != nil {
			return err
		}

		return cli.Emitf(c, map[string]string{"code": code}, "%s\n", code)
	})
}
