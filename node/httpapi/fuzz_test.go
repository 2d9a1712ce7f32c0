package httpapi

import (
	"cmp"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FuzzReadVerify checks that any request is either rejected as a client error or survives a round trip.
func FuzzReadVerify(f *testing.F) {
	for _, body := range []string{
		`{"credential":"HT1:ABC"}`, `{"credential":"HT1:","validAt":"2026-01-01T00:00:00Z","acceptStale":true,"disclose":true}`,
		`{"credential":"a","credential":"b"}`, `{"Credential":"a"}`, `{}`, `null`, `[]`, `"HT1:"`, `{"credential":null}`, `{"credential":"a"} x`, "HT1:",
	} {
		f.Add(asJSON, "", []byte(body))
		f.Add(text, "validAt=2026-01-01T00:00:00Z&disclose=true", []byte(body))
	}
	f.Add("", "disclose=1&%zz", []byte("HT1:"))
	f.Add(text, "consistency=linearizable&index=7", []byte("HT1:"))
	f.Add("image/png", "", []byte("\x89PNG\r\n\x1a\n"))
	f.Add("multipart/form-data; boundary=x", "", []byte("--x\r\nContent-Disposition: form-data; name=\"credential\"; filename=\"c.txt\"\r\n\r\nHT1:ABC\r\n--x\r\nContent-Disposition: form-data; name=\"nonce\"\r\n\r\nn\r\n--x--\r\n"))
	f.Fuzz(func(t *testing.T, kind, query string, body []byte) {
		in, err := readVerify(kind, query, body)
		if err != nil {
			if !reflect.ValueOf(in).IsZero() {
				t.Errorf("readVerify = %+v with %v, want nothing with an error", in, err)
			}
			if p, log := problemOf(err); log || p.Status != 400 && p.Status != 413 && p.Status != 415 {
				t.Errorf("readVerify = %v, want a refusal as malformed, too large or of the media type, got status %d", err, p.Status)
			}
			return
		}
		raw, err := strictjson.Marshal(in)
		if err != nil {
			return // invalid UTF-8 has no JSON form
		}
		again, err := readVerify(asJSON, "", raw)
		if err != nil || again != in {
			t.Errorf("readVerify(%s) = %+v, %v, want %+v", raw, again, err, in)
		}
	})
}

// FuzzEvents checks that any input is either rejected or yields events with a valid kind, subject, status and time.
func FuzzEvents(f *testing.F) {
	handle, subject := strings.Repeat("ab", 16), strings.Repeat("ab", 32)
	for _, event := range []string{
		`{"handle":"` + handle + `","status":"revoked"}`,
		`{"subject":"` + subject + `","status":"吊销","kind":"certificate","effective":"2026-01-01T00:00:00Z"}`,
		`{"handle":"` + handle + `","status":"06","successor":{"province":"330000","subject":"` + subject + `"}}`,
		`{"handle":"` + handle + `","status":"valid","corrects":{"position":1,"index":0},"reason":"r","sourceCode":"s"}`,
		`{"identifier":"1.2.156.3005.2.X","status":"revoked"}`, `{"identifier":"1 2","status":"revoked"}`,
		`{"identifier":"1","kind":"seal","status":"revoked"}`,
		`{"handle":"` + handle + `","subject":"` + subject + `","status":"revoked"}`, `{"status":"revoked"}`, `null`, `{}`,
	} {
		f.Add([]byte(`{"authority":"A","events":[` + event + `]}`))
	}
	f.Add([]byte(`{"authority":"A","events":[]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var in api.Events
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return
		}
		events, err := convertEvents(&in, func(s string) (trust.Subject, error) {
			return trust.Subject(sm3.Sum([]byte(s))), identifier.Check(s)
		})
		if err != nil {
			if p, log := problemOf(err); log || p.Status != 400 {
				t.Errorf("read = %v, want a refusal as malformed", err)
			}
			return
		}
		if len(events) != len(in.Events) || len(events) == 0 || len(events) > statuslog.MaxEvents {
			t.Fatalf("read %d events of %d", len(events), len(in.Events))
		}
		for i, e := range events {
			if !e.Kind.Known() || !e.Status.Known() || e.Effective != *cmp.Or(in.Events[i].Effective, new(trust.Time)) {
				t.Errorf("event %d is %+v, want a known kind and status and the time that was given", i, e)
			}
			if in.Events[i].Handle != "" && e.Subject.IsZero() {
				t.Errorf("event %d has no subject", i)
			}
		}
	})
}

// FuzzUsesRequest checks that any request is either rejected or yields a page within the limits.
func FuzzUsesRequest(f *testing.F) {
	for _, body := range []string{
		`{}`, `{"limit":1024}`, `{"limit":1025}`, `{"until":"2026-01-01T00:00:00Z","before":"` + strings.Repeat("0a", 24) + `"}`,
		`{"before":"` + strings.Repeat("ff", 24) + `"}`, `{"before":"0"}`, `{"before":"` + strings.Repeat("zz", 24) + `"}`, `{"until":"0001-01-01T00:00:00Z"}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var in api.UsesRequest
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return
		}
		before, limit, err := usesPage(&in, 1_800_000_000)
		if err != nil {
			if p, log := problemOf(err); log || p.Status != 400 {
				t.Errorf("page = %v, want a refusal as malformed", err)
			}
			return
		}
		if limit < 1 || limit > wire.MaxUses || before.Compare(wire.UsesUntil(max(in.Until, 1_800_000_000))) > 0 {
			t.Errorf("page = %x, %d, want a place up to now and 1 to %d records", before, limit, wire.MaxUses)
		}
	})
}
