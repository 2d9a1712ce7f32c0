package sharing

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	testType = "11990000000000001G001"
	testID   = "1.2.156.3005.2." + testType + ".11990000000000001G.TEST000000000001.001.I"
)

var placeholders = strings.NewReplacer(
	"$ID", testID, "$TYPE", testType, "$HEAD", `"head":{"accessId":"a","accessToken":"T0"}`, "$N", DefaultPrefix,
)

// A fixture is a Handler in front of a Sender that records its queries.
type fixture struct {
	*Handler
	now            trust.Time
	token          string
	sentQueries    []query.Query
	answerOverride string // JSON that overrides members of each answer
	isOriginal     bool   // whether each answer's file is an original
}

func newFixture(settings config.Sharing) *fixture {
	f := &fixture{now: 1_800_000_000, token: "T0", answerOverride: "{}"}
	f.Handler = New(Config{
		Sender:       f,
		Settings:     settings,
		Now:          func() trust.Time { return f.now },
		Authenticate: func(token string) (Client, bool) { return Client{"hall", "HALL"}, token == f.token },
	})
	return f
}

func (f *fixture) Ask(_ context.Context, q query.Query) query.Answer {
	f.sentQueries = append(f.sentQueries, q)
	a := query.Answer{
		Outcome: query.Answered,
		Status:  "active",
		Match:   query.Same,
		Format:  q.Format,
		File:    []byte("copy"),
		Found:   []query.SearchResult{{Identifier: testID, Name: "示例证"}},
		Fields: map[string]string{
			dialect.FieldIdentifier: testID,
			dialect.FieldTitle:      "示例证",
			dialect.FieldNumber:     "1",
		},
		Body: []byte(
			`{"id":"c1","state":"granted","purpose":"已确认","grants":[{"identifier":"` + testID +
				`","holderCode":"K"}]}`,
		),
	}
	a.IsOriginal = f.isOriginal
	if err := json.Unmarshal([]byte(f.answerOverride), &a); err != nil {
		panic(err)
	}

	return a
}

func (f *fixture) send(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, placeholders.Replace(target), strings.NewReader(placeholders.Replace(body)))
	r.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}

	f.ServeHTTP(w, r)
	return w
}

// countedOddities returns the labels of the oddities in the metric.
func (f *fixture) countedOddities(t *testing.T) (all []string) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.oddityCounter)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, family := range families {
		for _, m := range family.Metric {
			all = append(all, m.Label[0].GetValue()+"/"+m.Label[1].GetValue())
		}
	}

	return all
}
