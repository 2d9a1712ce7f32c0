package queries

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/query"
)

// A query is refused if it has a member that its operation would ignore. f.licenceID has the type
// cardType.
func TestAnIgnoredMemberIsRefused(t *testing.T) {
	f := newFixture(t)
	holder := api.Holder{Name: new(holderName)}
	fields := map[string]string{fieldHolderName: holderName}
	for i, c := range []struct {
		q            api.Query
		wantAccepted bool
	}{
		{api.Query{Operation: query.OpStatus, Identifier: f.licenceID, Type: cardType}, true},
		{api.Query{Operation: query.OpStatus, LocalNumber: "1", Type: cardType, Issuer: f.police.Code}, true},
		{
			api.Query{
				Operation:  query.OpCompare,
				Identifier: f.licenceID,
				Type:       "other",
				Holder:     holder,
				Fields:     fields,
			},
			true,
		},
		{api.Query{Operation: query.OpStatus, Identifier: f.licenceID, Type: "other"}, false},
		{api.Query{Operation: query.OpStatus, Identifier: f.licenceID, Holder: holder}, false},
		{api.Query{Operation: query.OpStatus, Identifier: f.licenceID, Until: f.now}, false},
		{api.Query{Operation: query.OpInfo, Identifier: f.licenceID, Fields: fields}, false},
		{api.Query{Operation: query.OpInfo, Identifier: f.licenceID, Issuer: f.police.Code}, false},
		{api.Query{Operation: query.OpCopy, Identifier: f.licenceID, Wanted: []string{fieldHolderName}}, false},
		{api.Query{Operation: query.OpCopy, Identifier: f.licenceID, Consent: query.ConsentRequest{ID: "1"}}, false},
		{api.Query{Operation: query.OpSearch, Identifier: f.licenceID, Type: cardType, Holder: holder}, false},
		{api.Query{Operation: query.OpCode}, false},
	} {
		if err := checkNoIgnoredMembers(&c.q); (err == nil) != c.wantAccepted {
			t.Errorf("query %d (%s): checkNoIgnoredMembers = %v, want accepted: %v", i, c.q.Operation, err, c.wantAccepted)
		}
	}
}
