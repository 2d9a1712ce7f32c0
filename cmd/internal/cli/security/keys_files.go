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
	c := cli.Command("export FILE --out FILE", cobra.ExactArgs(1), "Export an SM2 key in the format that GmSSL reads")
	c.Long = `OpenSSL and BouncyCastle can read Hutong's key files directly, but GmSSL needs a different
encryption scheme. The exported copy has the same passphrase, and Hutong can read it too. A key
that is held in a key server cannot be exported.`
	cli.ShowGlobalFlags(c, "passphrase-file")
	outFile := cli.RequiredFlag(c, "out", "key file to create")
	return cli.SetAction(c, func(args []string) error {
		passphrase, err := cli.ReadPassphrase(c, false)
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
		"Create your own keys for signing in or for TLCP, and write the file to send to the province's operator")
	cli.ShowKeyFlags(c)
	name := cli.RequiredFlag(c, "name", "the name in the certificate")
	certFile := c.Flags().String("out", "",
		"for signing in: certificate file to write, such as me.pem; the key is written next to it")
	validityDays := c.Flags().Int("days", 365, "number of days until the login certificate expires")
	pairFile := c.Flags().String("pair", "",
		"for TLCP: path where the certificate pair will be stored; its keys and the request are written next to it")
	cli.RequireExactlyOne(c, "out", "pair")
	c.MarkFlagsMutuallyExclusive("days", "pair")
	return cli.SetAction(c, func([]string) error {
		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		const sendAdvice = "Send %s to the province's operator, and confirm its digest over a separate channel:\n  %s\n"
		if *pairFile != "" {
			path, request, err := province.WritePairRequest(*pairFile, *name, protector)
			if err != nil {
				return err
			}

			digest := request.Digest().String()
			return cli.Emitf(c, map[string]string{"request": path, "digest": digest}, sendAdvice, path, digest)
		}

		certificate, err := login.CreateCertificate(*certFile, *name, *validityDays, protector)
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
