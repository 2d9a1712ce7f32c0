package verify

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// removePhoto takes the holder's photo out of v, which may be nil. A terminal cannot show it, and
// a command's output often ends up in a log.
func removePhoto(v *verdict.Verdict) {
	if v == nil || v.Home == nil {
		return
	}

	for _, l := range v.Home.Licences {
		delete(l.Fields, query.PhotoField)
	}
}

// addHomeResponseRows adds the home province's response about its code to the table.
func addHomeResponseRows(w i18n.Printer, table *cli.Table, homeResponse *verdict.HomeAnswer) {
	table.AddField(
		"basis",
		phrase.New(
			"response from %s to query %s",
			w.Pick(
				homeResponse.ProvinceZH,
				cmp.Or(homeResponse.ProvinceEN, string(homeResponse.Province)),
			),
			homeResponse.Query,
		),
	)
	if homeResponse.Match != "" {
		table.AddField("  match", phrase.TermOf("outcome", homeResponse.Match))
	}

	for _, licence := range homeResponse.Licences {
		table.AddField("credential", typeName(w, licence.Type, licence.TypeName, licence.TypeNameEN))
		table.AddField("  status", licenceStatusWord(w, licence.Status))
		table.AddField("  issuer", cmp.Or(licence.AuthorityName, licence.Authority))
		if licence.Holder != "" {
			table.AddField("  holder", licence.Holder)
		}

		for _, name := range slices.Sorted(maps.Keys(licence.Fields)) {
			table.AddRow("  "+name, licence.Fields[name])
		}

		if licence.HolderCode != "" {
			table.AddField("  identifier", licence.Identifier)
			table.AddField("  holder's code", licence.HolderCode)
		}
	}
}

func licenceStatusWord(w i18n.Printer, status string) string {
	return w.Pick(cmp.Or(licenceStatusesZH[status], status), status)
}
