package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
)

func provinceOpen() *cobra.Command {
	c := cli.Command("open --dir DIR --type TYPE [--off]", cobra.NoArgs, "Open in the draft a type that the national catalogue marks as sensitive")
	code := c.Flags().String("type", "", "credential type")
	off := c.Flags().Bool("off", false, "take the statement back")
	cli.Require(c, "type")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if err := p.List.SetOpened(*code, !*off, cli.Now()); err != nil {
			return err
		}
		return cli.Emit(c, map[string][]string{"openedTypes": append([]string{}, p.List.Draft.OpenedTypes...)}, func(w words.Printer) {
			if label := p.National.Types().Label(*code); *off {
				w.Printf("%s: closed while the catalogue marks it as sensitive\n", label)
			} else {
				w.Printf("%s: this province's own settings apply, even if it is sensitive\n", label)
			}
			w.Printf("The rule applies once the trust list is signed and published.\n")
		})
	})
}
