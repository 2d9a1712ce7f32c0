package validate

import (
	"testing"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestSkipsHolderProvince(t *testing.T) {
	const localProvince = "330000"
	visitor := query.Holder{Number: trusttest.AuthorityCode("310000", 1)}
	resident := query.Holder{Number: trusttest.AuthorityCode(localProvince, 1)}
	visitorFields := map[string]string{dialect.FieldHolderNumber: visitor.Number}
	for name, test := range map[string]struct {
		query query.Query
		want  bool
	}{
		"a visitor":              {query.Query{Operation: query.OpSearch, Holder: visitor}, true},
		"a resident":             {query.Query{Operation: query.OpSearch, Holder: resident}, false},
		"a passport":             {query.Query{Operation: query.OpSearch, Holder: query.Holder{Number: "E1"}}, false},
		"a named province":       {query.Query{Operation: query.OpSearch, Holder: visitor, Home: localProvince}, false},
		"a comparison":           {query.Query{Operation: query.OpCompare, Holder: visitor}, true},
		"a holder in the fields": {query.Query{Operation: query.OpCompare, Fields: visitorFields}, true},
		"an identifier":          {query.Query{Operation: query.OpCompare, Holder: visitor, Identifier: "1"}, false},
	} {
		if got := SkipsHolderProvince(&test.query, localProvince); got != test.want {
			t.Errorf("%s: SkipsHolderProvince() = %t, want %t", name, got, test.want)
		}
	}
}

func TestStoreWithoutAProvinceSkipsNone(t *testing.T) {
	q := query.Query{Operation: query.OpSearch, Holder: query.Holder{Number: trusttest.AuthorityCode("310000", 1)}}
	if SkipsHolderProvince(&q, "") {
		t.Error("SkipsHolderProvince() without a local province = true, want false")
	}
}
