package sender

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A query is refused if it has a member that its operation would ignore.
func TestAnIgnoredMemberIsRefused(t *testing.T) {
	const cardType, issuer, holderName = "11990000000000001G001", "11310000002420084Y", "示例甲"

	licenceID := trusttest.Must(identifier.NewLicence(cardType, issuer, "A1", 1)).Text()
	holder := api.Holder{Name: new(holderName)}
	fields := map[string]string{dialect.FieldHolderName: holderName}
	for i, c := range []struct {
		q            api.Query
		wantAccepted bool
	}{
		{api.Query{Operation: query.OpStatus, Identifier: licenceID, Type: cardType}, true},
		{api.Query{Operation: query.OpStatus, LocalNumber: "1", Type: cardType, Issuer: issuer}, true},
		{
			api.Query{
				Operation:  query.OpCompare,
				Identifier: licenceID,
				Type:       "other",
				Holder:     holder,
				Fields:     fields,
			},
			true,
		},
		{api.Query{Operation: query.OpStatus, Identifier: licenceID, Type: "other"}, false},
		{api.Query{Operation: query.OpStatus, Identifier: licenceID, Holder: holder}, false},
		{api.Query{Operation: query.OpStatus, Identifier: licenceID, Until: 1_800_000_000}, false},
		{api.Query{Operation: query.OpInfo, Identifier: licenceID, Fields: fields}, false},
		{api.Query{Operation: query.OpInfo, Identifier: licenceID, Issuer: issuer}, false},
		{api.Query{Operation: query.OpCopy, Identifier: licenceID, Wanted: []string{dialect.FieldHolderName}}, false},
		{api.Query{Operation: query.OpCopy, Identifier: licenceID, Consent: query.ConsentRequest{ID: "1"}}, false},
		{api.Query{Operation: query.OpSearch, Identifier: licenceID, Type: cardType, Holder: holder}, false},
		{api.Query{Operation: query.OpCode}, false},
	} {
		if err := checkNoIgnoredMembers(&c.q); (err == nil) != c.wantAccepted {
			t.Errorf("query %d (%s): checkNoIgnoredMembers = %v, want accepted: %v", i, c.q.Operation, err, c.wantAccepted)
		}
	}
}
