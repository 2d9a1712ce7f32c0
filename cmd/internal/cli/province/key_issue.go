package province

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

func keyIssue() *cobra.Command {
	c := cli.Command(
		"issue --name NAME --out PAIR.pem",
		cobra.NoArgs,
		"Issue or renew the TLCP certificate pair of a client, or of a server such as the licence store",
	)
	name := c.Flags().String("name", "", "common name of the pair")
	hosts := c.Flags().StringSlice("host", nil, "name or IP address of a server; without it the pair is for a client")
	out := c.Flags().String("out", "", "file of the pair; its two keys are stored beside it")
	owner := c.Flags().String(
		"owner-passphrase-file",
		"",
		"file with the passphrase for the pair's keys (default: protect them like the province's keys)",
	)
	request := c.Flags().String("request", "", "certify the keys in this request, and create none")
	cli.RequireFlags(c, "name", "out")
	c.MarkFlagsMutuallyExclusive("request", "owner-passphrase-file")
	return cli.ProvinceDir.WithKeys(
		cli.MarkMutating(c),
		func(p *province.Province, protector keyfile.Protector, _ []string) error {
			want := province.CertPairSpec{File: *out, Name: *name, Hosts: *hosts, Protector: protector}
			if *request != "" {
				return issueOnRequest(c, p.TLCP(), want, *request, protector)
			}

			if *owner != "" {
				passphrase, err := keyfile.ReadPassphrase(*owner)
				if err != nil {
					return err
				}

				if err := cli.CheckNewPassphrase(passphrase); err != nil {
					return err
				}

				want.Protector = keyfile.WithPassphrase(string(passphrase))
			}

			pair, err := p.TLCP().IssuePair(want, protector, time.Now())
			if err != nil {
				return err
			}

			return cli.Emit(
				c,
				map[string][]string{"written": {pair.Certificate, pair.SignKey, pair.EncryptKey}},
				func(w i18n.Printer) {
					w.Printf("the pair in %s has the keys %s and %s, and the CA %s\n",
						pair.Certificate, pair.SignKey, pair.EncryptKey, pair.CA)
				},
			)
		},
	)
}

func issueOnRequest(
	c *cobra.Command,
	t province.TLCPManager,
	want province.CertPairSpec,
	file string,
	protector keyfile.Protector,
) error {
	request, err := keydir.ParseFile(file, tlcpcert.ParseRequest)
	if err != nil {
		return err
	}

	want.Request = &request
	pair, err := t.IssuePair(want, protector, time.Now())
	if err != nil {
		return err
	}

	digest := request.Digest().String()
	return cli.Emitf(c, map[string]string{"certificate": pair.Certificate, "ca": pair.CA, "digest": digest},
		"Send %s and %s to the owner only if the request has this digest:\n  %s\n", pair.Certificate, pair.CA, digest)
}
