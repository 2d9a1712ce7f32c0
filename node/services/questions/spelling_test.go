package questions

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

func TestQuestionsGetOneSpellingOfTheIdentifier(t *testing.T) {
	const rootless = "11100000000013338W011.11430000006122244L.20230000403.001.U"
	for _, q := range []ask.Question{
		{Operation: ask.Status, Identifier: strings.ToLower(rootless)},
		{Operation: ask.Compare, Identifier: rootless, Fields: map[string]string{"ZZBS": strings.ToLower(rootless)}},
	} {
		if err := Normalize(&q); err != nil || q.Identifier != identifier.Root+"."+rootless {
			t.Errorf("normalize(%s) = %q, %v, want the whole identifier in upper case", q.Operation, q.Identifier, err)
		}
	}
}
