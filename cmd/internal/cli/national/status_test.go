package national

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

func TestReceptionCell(t *testing.T) {
	lacking := func(missing ...trust.Province) api.Member {
		return api.Member{Receives: api.ReceivesIncomplete, Missing: missing}
	}
	for _, c := range []struct {
		name   string
		member api.Member
		want   string
	}{
		{"everything arrives", api.Member{Receives: api.ReceivesAll}, "all"},
		{"no report", api.Member{Receives: api.ReceivesUnknown}, "unknown"},
		{"a value of a newer node", api.Member{Receives: "most"}, "unknown"},
		{"one province", lacking("440000"), "lacks 440000"},
		{"many provinces", lacking("110000", "120000", "130000", "140000", "150000"), "lacks 110000 120000 130000 +2"},
	} {
		if got := i18n.EN.Sprintf("%s", receptionCell(c.member, maxMissingInTable)); got != c.want {
			t.Errorf("%s: receptionCell() = %q, want %q", c.name, got, c.want)
		}
	}
}
