package questions

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/ask"
)

func TestAnIgnoredMemberIsRefused(t *testing.T) {
	f := newFixture(t)
	holder, fields := ask.Holder{Name: name}, map[string]string{fieldName: name}
	for i, c := range []struct {
		q  api.Question
		ok bool
	}{
		{api.Question{Operation: ask.Status, Identifier: f.id, Type: cardType}, true},
		{api.Question{Operation: ask.Status, LocalNumber: "1", Type: cardType, Issuer: f.police.Code}, true},
		{api.Question{Operation: ask.Compare, Identifier: f.id, Type: "other", Holder: holder, Fields: fields}, true},
		{api.Question{Operation: ask.Status, Identifier: f.id, Type: "other"}, false},
		{api.Question{Operation: ask.Status, Identifier: f.id, Holder: holder}, false},
		{api.Question{Operation: ask.Status, Identifier: f.id, Until: f.now}, false},
		{api.Question{Operation: ask.Info, Identifier: f.id, Fields: fields}, false},
		{api.Question{Operation: ask.Info, Identifier: f.id, Issuer: f.police.Code}, false},
		{api.Question{Operation: ask.Copy, Identifier: f.id, Wanted: []string{fieldName}}, false},
		{api.Question{Operation: ask.Copy, Identifier: f.id, Consent: ask.ConsentRequest{ID: "1"}}, false},
		{api.Question{Operation: ask.Search, Identifier: f.id, Type: cardType, Holder: holder}, false},
		{api.Question{Operation: ask.Code}, false},
	} {
		if err := checkMembers(&c.q); (err == nil) != c.ok {
			t.Errorf("question %d (%s): checkMembers = %v, want accepted: %v", i, c.q.Operation, err, c.ok)
		}
	}
}
