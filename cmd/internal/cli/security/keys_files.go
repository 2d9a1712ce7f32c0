package security

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

type keysExportOutput struct {
	File string `json:"file"`
}

func newKeysExportCommand() *cobra.Command {
	c := cli.Command("export FILE --out FILE", cobra.ExactArgs(1), "Copy an SM2 key into the form that GmSSL reads")
	c.Long = `OpenSSL and BouncyCastle read Hutong's key files as they are. GmSSL needs another encryption. The copy has the same passphrase, and
Hutong reads it too. A key in a key server cannot be copied.`
	cli.ShowGlobalFlags(c, "passphrase-file")
	outFile := cli.RequiredFlag(c, "out", "the new key file")
	return cli.SetAction(c, func(args []string) error {
		passphrase, err := cli.AskPassphrase(c, false)
		if err != nil {
			return err
		}

		if err := keyfile.CopyForGmSSL(args[0], *outFile, passphrase); err != nil {
			return err
		}

		return cli.Emitf(c, keysExportOutput{*outFile}, "wrote %s\n", *outFile)
	})
}

func newKeysRequestCommand() *cobra.Command {
	c := cli.Command("request --name NAME (--out FILE | --pair PAIR.pem)", cobra.NoArgs,
		"Create your own keys for signing in or for TLCP, and the file to send to the province's operator")
	cli.ShowKeyFlags(c)
	name := cli.RequiredFlag(c, "name", "the name in the certificate")
	certFile := c.Flags().String(
		"out",
		"",
		"for signing in: the certificate's file, such as me.pem; the key is written beside it",
	)
	days := c.Flags().Int("days", 365, "days until the log-in certificate expires")
	pairFile := c.Flags().String(
		"pair",
		"",
		"for TLCP: where the pair will be; its keys and the request are written beside it",
	)
	cli.RequireExactlyOne(c, "out", "pair")
	c.MarkFlagsMutuallyExclusive("days", "pair")
	return cli.SetAction(c, func([]string) error {
		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		const sendAdvice = "Send %s to the province's operator, and confirm its digest by another channel:\n  %s\n"
		if *pairFile != "" {
			path, request, err := province.WritePairRequest(*pairFile, *name, protector)
			if err != nil {
				return err
			}

			digest := request.Digest().String()
			return cli.Emitf(c, map[string]string{"request": path, "digest": digest}, sendAdvice, path, digest)
		}

		certificate, err := login.Create(*certFile, *name, *days, protector)
		if err != nil {
			return err
		}

		digest := certificate.Digest().String()
		return cli.Emitf(
			c,
			map[string]string{"certificate": *certFile, "key": login.KeyFile(*certFile), "digest": digest},
			sendAdvice,
			*certFile,
			digest,
		)
	})
}
