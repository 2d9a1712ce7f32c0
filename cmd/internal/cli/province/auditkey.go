package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func provinceAuditKeyAdd() *cobra.Command {
	c := cli.Command("add --dir DIR", cobra.NoArgs, "Generate the first or next audit key and switch the audit log on")
	file := c.Flags().String("readers", "", "PEM file with the auditors' SM2 public keys (default: unchanged, or a new key)")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) (err error) {
		var readers []*sm2sig.PublicKey
		if *file != "" {
			if readers, err = auditlog.ReadKeys(*file); err != nil {
				return err
			}
		}
		out, err := p.AddAuditKey(guard, readers...)
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("Copy %s and the configurations to the nodes, and restart them one by one.\n", out.File)
			w.Printf("Give %s to the auditor.\n", out.Trusted)
			if out.Auditor != "" {
				w.Printf("Only %s decrypts the entries. Back it up, and keep it off the nodes.\n", out.Auditor)
			}
		})
	})
}
