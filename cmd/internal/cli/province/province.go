package province

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Command returns `hutong province`.
func Command() *cobra.Command {
	return cli.Group("province", "For a province's operator: its nodes, its trust list, its access tokens", slices.Concat(
		cli.Section("To found a province:", provinceInit(), provinceJoin(), provincePack()),
		cli.Section("To keep the trust list:",
			cli.Group("anchor", "The listed authorities and their grants", provinceAnchorList(), provinceAnchorDiscover(), provinceAnchorImport(),
				provinceAnchorAdd(), provinceAnchorRenew(), provinceAnchorChange(),
				provinceAnchorStatus("withdraw", "Withdraw an anchor; earlier credentials keep their verdicts", list.Withdrawn),
				provinceAnchorStatus("suspend", "Suspend an anchor; credentials that it issues from then on are indeterminate", list.Suspended),
				provinceAnchorStatus("grant", "End the suspension or withdrawal of an anchor", list.Granted)),
			provinceSecondOfficer(), provinceCode(), provinceComplete(), provinceCounter(), provinceOpen(),
			cli.Group("list", "The trust list", provinceListTry(), provinceListSign(), provinceListPublish(), provinceListDiscard(), provinceListRestore())),
		cli.Section("To grant access:",
			cli.Group("token", "Access tokens for the HTTP interface", provinceTokenAdd()),
			cli.Group("access", "Who may use the HTTP interface", provinceAccessEnrol(), provinceAccessList(), provinceAccessRemove())),
		cli.Section("To change nodes and keys:", nodeCommand(), keyCommand()),
	)...)
}

type tokenOutput struct {
	Name      string `json:"name"`
	Authority string `json:"authority,omitzero"` // empty for an operator or the holders' platform
	Token     string `json:"token"`
}

func provinceTokenAdd() *cobra.Command {
	c := cli.Command("add --dir DIR (--authority USCC [--asker] | --operator | --holders) --name NAME", cobra.NoArgs,
		"Create an access token and print it once; only its digest is stored")
	principal := principalFlags(c)
	return cli.ProvinceDir.With(cli.Changes(c), func(p *province.Province, _ []string) error {
		who, err := principal()
		if err != nil {
			return err
		}
		token, err := access.Add(p.TokensFile(), who)
		if err != nil {
			return err
		}
		return cli.Emit(c, tokenOutput{who.Name, who.Asker(), token}, func(w words.Printer) { w.Printf("%s\n", token) })
	})
}
