package security

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

type keysForGmSSLOutput struct {
	File string `json:"file"`
}

func keysForGmSSL() *cobra.Command {
	c := cli.Command("for-gmssl FILE --out FILE", cobra.ExactArgs(1), "Copy an SM2 key into the form that GmSSL reads")
	c.Long = `OpenSSL and BouncyCastle read Hutong's key files as they are. GmSSL needs another encryption. The copy has the same passphrase, and
Hutong reads it too. A key in a key holder cannot be copied.`
	out := cli.RequiredFlag(c, "out", "the new key file")
	return cli.Does(c, func(args []string) error {
		passphrase, err := cli.AskPassphrase(c, false)
		if err != nil {
			return err
		}
		if err := keyfile.CopyForGmSSL(args[0], *out, passphrase); err != nil {
			return err
		}
		return cli.Emitf(c, keysForGmSSLOutput{*out}, "wrote %s\n", *out)
	})
}
