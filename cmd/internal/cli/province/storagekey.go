package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

func provinceStorageKeyAdd() *cobra.Command {
	c := cli.Command("add --dir DIR", cobra.NoArgs, "Generate the first or next storage key and put it in the configurations")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		out, err := p.AddStorageKey(guard)
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("storage key %s in %s\n", out.ID.String()[:16], out.File)
			for _, file := range out.Configs {
				w.Printf("changed keys.storage in %s\n", file)
			}
			w.Printf("Keep a copy of the key apart from the backups: they cannot be restored without it.\n")
			w.Printf("Copy the key and the configurations to the nodes, and restart them one by one.\n")
			if out.First {
				w.Printf("If a node already has data, run `hutong storage encrypt --from-plain` while it is stopped.\n")
			}
		})
	})
}
