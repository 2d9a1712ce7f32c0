package issuing

import (
	"cmp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FuzzEvents checks that any input is either rejected or yields events with a valid kind, subject,
// status and time.
func FuzzEvents(f *testing.F) {
	handle := strings.Repeat("ab", 16)
	subject := strings.Repeat("ab", 32)
	for _, event := range []string{
		`{"handle":"` + handle + `","status":"revoked"}`,
		`{"subject":"` + subject + `","status":"吊销","kind":"certificate","effective":"2026-01-01T00:00:00Z"}`,
		`{"handle":"` + handle + `","status":"06","successor":{"province":"330000","subject":"` + subject + `"}}`,
		`{"handle":"` + handle +
			`","status":"valid","corrects":{"position":1,"index":0},"reason":"r","sourceStatusCode":"s"}`,
		`{"identifier":"1.2.156.3005.2.X","status":"revoked"}`,
		`{"identifier":"1 2","status":"revoked"}`,
		`{"file":"` + subject + `","kind":"affirmation","status":"valid","expires":"9999-12-31T23:59:59Z"}`,
		`{"file":"` + subject + `","kind":"credential","status":"valid"}`,
		`{"identifier":"1","kind":"seal","status":"revoked"}`,
		`{"handle":"` + handle + `","subject":"` + subject + `","status":"revoked"}`,
		`{"status":"revoked"}`,
		`null`,
		`{}`,
	} {
		f.Add([]byte(`{"authority":"A","events":[` + event + `]}`))
	}

	f.Add([]byte(`{"authority":"A","events":[]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var in api.Events
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return
		}

		events, err := toLogEvents(&in, unkeyedResolver{})
		if err != nil {
			if p, log := route.ProblemOf(err); log || p.Status != 400 {
				t.Errorf("read = %v, want a refusal as malformed", err)
			}

			return
		}

		if len(events) != len(in.Events) {
			t.Fatalf("number of events = %d, want %d", len(events), len(in.Events))
		}

		if len(events) == 0 || len(events) > statuslog.MaxEvents {
			t.Fatalf("%d events were accepted, want 1 to %d", len(events), statuslog.MaxEvents)
		}

		for i, e := range events {
			if !e.Kind.IsKnown() {
				t.Errorf("event %d: unknown kind %v", i, e.Kind)
			}

			if !e.Status.IsKnown() {
				t.Errorf("event %d: unknown status %v", i, e.Status)
			}

			if e.Effective != *cmp.Or(in.Events[i].Effective, new(trust.Time)) {
				t.Errorf("event %d: Effective = %v, want %v", i, e.Effective, in.Events[i].Effective)
			}

			if in.Events[i].Handle != "" && e.Subject.IsZero() {
				t.Errorf("event %d has no subject", i)
			}
		}
	})
}

// unkeyedResolver implements route.SubjectResolver without a subject key.
type unkeyedResolver struct{}

func (unkeyedResolver) ResolveIdentifier(id string) (trust.Subject, error) {
	return trust.Subject(sm3.Sum([]byte(id))), identifier.Check(id)
}

func (unkeyedResolver) ResolveFile(_ statuslog.Kind, d trust.Digest) (trust.Subject, error) {
	return trust.Subject(d), nil
}
