package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

func provinceSecretAdd() *cobra.Command {
	c := cli.Command("add --dir DIR", cobra.NoArgs, "Generate the next cluster secret and put it in the configurations")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		out, err := p.Cluster.AddSecret(guard)
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("cluster secret in %s\n", out.File)
			for _, file := range out.Configs {
				w.Printf("changed keys.secret in %s\n", file)
			}
			w.Printf("Copy the key and the configurations to the nodes, and restart them one by one.\n")
			w.Printf("That ends all console sessions, holders' codes and download links.\n")
		})
	})
}
