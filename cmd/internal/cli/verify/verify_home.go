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

// describeHome adds what the home province said about its code.
func describeHome(w i18n.Printer, about *cli.Table, h *verdict.HomeAnswer) {
	about.AddField(
		"basis",
		phrase.New("the answer of %s to query %s",
			w.Pick(h.ProvinceZH, cmp.Or(h.ProvinceEN, string(h.Province))), h.Query),
	)
	if h.Match != "" {
		about.AddField("  match", string(h.Match))
	}

	for _, l := range h.Licences {
		about.AddField("credential", typeName(w, l.Type, l.TypeName, l.TypeNameEN))
		about.AddField("  status", statusWord(w, l.Status))
		about.AddField("  issuer", cmp.Or(l.AuthorityName, l.Authority))
		if l.Holder != "" {
			about.AddField("  holder", l.Holder)
		}

		for _, name := range slices.Sorted(maps.Keys(l.Fields)) {
			about.AddRow("  "+name, l.Fields[name])
		}

		if l.HolderCode != "" {
			about.AddField("  identifier", l.Identifier)
			about.AddField("  holder's code", l.HolderCode)
		}
	}
}

func statusWord(w i18n.Printer, status string) string {
	return w.Pick(cmp.Or(licenceStatuses[status], status), status)
}
