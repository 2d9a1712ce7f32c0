package province

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// Command returns `hutong province`.
func Command() *cobra.Command {
	return cli.Group(
		"province",
		"For a province's operator: its nodes, its trust list, its access tokens",
		slices.Concat(
			cli.Section("To found a province:", provinceInit(), provinceJoin(), provincePack()),
			cli.Section("To change the draft:",
				cli.Group(
					"anchor",
					"The listed authorities and their grants",
					provinceAnchorDiscover(),
					provinceAnchorImport(),
					provinceAnchorChange(),
					provinceAnchorList(),
				),
				cli.Group(
					"access",
					"Who may use the HTTP interface",
					provinceAccessAdd(),
					provinceAccessList(),
					provinceAccessRemove(),
				),
				provinceSet()),
			cli.Section(
				"To put the draft into force:",
				provinceShow(),
				provinceTry(),
				provincePublish(),
				provinceDiscard(),
			),
			cli.Section("To change nodes and keys:", nodeCommand(), keyCommand()),
		)...,
	)
}
