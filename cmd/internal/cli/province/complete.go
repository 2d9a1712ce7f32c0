package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
)

func provinceComplete() *cobra.Command {
	c := cli.Command("complete --dir DIR --type TYPE [--off]", cobra.NoArgs, "State in the draft that all of the province's issuers of a type are listed")
	types := c.Flags().StringSlice("type", nil, "credential type whose unlisted issuers become invalid; may be repeated")
	off := c.Flags().Bool("off", false, "take the statement back")
	cli.Require(c, "type")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if err := p.List.SetComplete(*types, !*off, cli.Now()); err != nil {
			return err
		}
		return cli.Emit(c, map[string][]string{"completeTypes": append([]string{}, p.List.Draft.CompleteTypes...)}, func(w words.Printer) {
			for _, t := range *types {
				if *off {
					w.Printf("%s: an unlisted issuer is indeterminate again\n", p.National.Types().Label(t))
				} else {
					w.Printf("%s: an unlisted issuer among this province's authorities is invalid\n", p.National.Types().Label(t))
				}
			}
			w.Printf("The rule applies once the trust list is signed and published.\n")
		})
	})
}
