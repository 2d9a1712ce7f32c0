package verify

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/access/login"
)

// LoginCommand returns `hutong login`.
func LoginCommand() *cobra.Command {
	return cli.Group("login", "Sign in with an SM2 certificate instead of a token", loginNew(), loginCode())
}

func loginNew() *cobra.Command {
	c := cli.Command("new --name NAME --out FILE", cobra.NoArgs, "Create a key and a certificate for signed requests")
	name := cli.RequiredFlag(c, "name", "the name in the certificate")
	out := cli.RequiredFlag(c, "out", "the certificate's file, such as me.pem; the key is written beside it")
	days := c.Flags().Int("days", 365, "days until the log-in certificate expires")
	return cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		certificate, err := login.Create(*out, *name, *days, guard)
		if err != nil {
			return err
		}
		digest := certificate.Digest().String()
		return cli.Emitf(c, map[string]string{"certificate": *out, "key": login.KeyFile(*out), "digest": digest},
			"Send %s to the province's operator, and confirm its digest by another channel:\n  %s\n", *out, digest)
	})
}

func loginCode() *cobra.Command {
	c := cli.Command("code --node URL --login FILE", cobra.NoArgs, "Print a code that signs in to the console once, within two minutes")
	node := cli.NodeFlag(c)
	cli.OnlyLoginFlags(c)
	return cli.Does(c, func([]string) error {
		code, err := cli.CallNode(*node, func(n *client.Client) (string, error) { return client.ConsoleCode(c.Context(), n) })
		if err != nil {
			return err
		}
		return cli.Emit(c, map[string]string{"code": code}, func(w words.Printer) { w.Printf("%s\n", code) })
	})
}
