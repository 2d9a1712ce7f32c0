package province

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

func newKeyIssueCommand() *cobra.Command {
	c := cli.Command("issue --name NAME --out PAIR.pem", cobra.NoArgs,
		"Issue or renew the TLCP certificate pair of a client, or of a server such as the licence store")
	name := c.Flags().String("name", "", "common name of the certificate pair")
	hosts := c.Flags().StringSlice("host", nil, "host name or IP address of the server; omit it to issue a client pair")
	outFile := c.Flags().String("out", "", "file to write the certificate pair to; its two keys are stored next to it")
	ownerPassphraseFile := c.Flags().String("owner-passphrase-file", "",
		"file with the passphrase for the pair's keys (default: protect them like the province's keys)")
	requestFile := c.Flags().String("request", "", "certify the keys in this request instead of creating new keys")
	cli.RequireFlags(c, "name", "out")
	c.MarkFlagsMutuallyExclusive("request", "owner-passphrase-file")
	return cli.ProvinceKeyDir.WithLockAndProtector(
		cli.MarkMutating(c),
		func(p *province.Province, protector keyfile.Protector, _ []string) error {
			pairSpec := province.CertPairSpec{File: *outFile, Name: *name, Hosts: *hosts, Protector: protector}
			if *requestFile != "" {
				return issueCertPairFromRequest(c, p.TLCP(), pairSpec, *requestFile, protector)
			}

			if *ownerPassphraseFile != "" {
				passphrase, err := keyfile.ReadPassphrase(*ownerPassphraseFile)
				if err != nil {
					return err
				}

				if err := cli.CheckNewPassphrase(passphrase); err != nil {
					return err
				}

				pairSpec.Protector = keyfile.WithPassphrase(string(passphrase))
			}

			pair, err := p.TLCP().IssuePair(pairSpec, protector, time.Now())
			if err != nil {
				return err
			}

			return cli.Emit(
				c,
				map[string][]string{"written": {pair.Certificate, pair.SignKey, pair.EncryptKey}},
				func(w i18n.Printer) {
					w.Printf("the certificate pair in %s uses the keys %s and %s, and the CA %s\n",
						pair.Certificate, pair.SignKey, pair.EncryptKey, pair.CA)
				},
			)
		},
	)
}

func issueCertPairFromRequest(
	c *cobra.Command,
	tlcpManager province.TLCPManager,
	pairSpec province.CertPairSpec,
	requestFile string,
	protector keyfile.Protector,
) error {
	request, err := userfile.Parse(requestFile, userfile.MaxSmallBytes, tlcpcert.ParseRequest)
	if err != nil {
		return err
	}

	pairSpec.Request = &request
	pair, err := tlcpManager.IssuePair(pairSpec, protector, time.Now())
	if err != nil {
		return err
	}

	digest := request.Digest().String()
	return cli.Emitf(c, map[string]string{"certificate": pair.Certificate, "ca": pair.CA, "digest": digest},
		"Send %s and %s to the owner only if the request has this digest:\n  %s\n", pair.Certificate, pair.CA, digest)
}
