package province

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func provinceCounter() *cobra.Command {
	var chosen list.CounterFields
	c := cli.Command("counter --dir DIR --type TYPE (--field NAME… | --off)", cobra.NoArgs, "Choose in the draft which fields of a type a counter sees at once")
	c.Flags().StringVar(&chosen.Type, "type", "", "credential type")
	c.Flags().StringArrayVar(&chosen.Fields, "field", nil, "name of a field as the credential spells it; may be repeated, and replaces the earlier choice")
	c.Flags().Bool("off", false, "show no field at once")
	cli.Require(c, "type")
	cli.ExactlyOne(c, "field", "off")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if err := p.List.SetCounterFields(chosen, cli.Now()); err != nil {
			return err
		}
		return cli.Emit(c, map[string][]list.CounterFields{"counter": append([]list.CounterFields{}, p.List.Draft.Counter...)}, func(w words.Printer) {
			if len(chosen.Fields) == 0 {
				w.Printf("%s: a verdict carries no field unless it is asked to\n", p.National.Types().Label(chosen.Type))
			} else {
				w.Printf("%s: a verdict carries %s, unless it is invalid\n", p.National.Types().Label(chosen.Type), strings.Join(chosen.Fields, ", "))
			}
			w.Printf("The rule applies once the trust list is signed and published.\n")
		})
	})
}
