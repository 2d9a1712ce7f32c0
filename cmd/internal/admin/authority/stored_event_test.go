package authority_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The key directory stores the API's sourceStatusCode under the name sourceCode.
func TestStoredEventsKeepTheirEncoding(t *testing.T) {
	a, dir := create(t)
	const stored = `{"key":"k","events":{"authority":"a","events":[{"status":"revoked","sourceCode":"07"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "outbox", "events.json"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	var sent []api.Event
	_, err := a.PushEvents(nil, func(_ string, in api.Events) error {
		sent = append(sent, in.Events...)
		return nil
	})
	if err != nil || len(sent) != 1 || sent[0].SourceStatusCode != "07" {
		t.Errorf("PushEvents() = %v and sent %+v, want one event with the source status code 07", err, sent)
	}
}

// An undated affirmation that 1.0.0-rc.2 stored is permanent, but a new one is an error.
func TestUndatedAffirmation(t *testing.T) {
	a, dir := create(t)
	var sent []api.Event
	send := func(_ string, body api.Events) error {
		sent = append(sent, body.Events...)
		return nil
	}

	_, err := a.PushEvents([]api.Event{{Kind: "affirmation", Status: "valid"}}, send)
	if !errors.Is(err, statement.ErrExpiryMissing) || len(sent) > 0 {
		t.Fatalf("PushEvents() = %v and sent %+v, want ErrExpiryMissing and nothing sent", err, sent)
	}

	const stored = `{"key":"k","events":{"authority":"a","events":[{"kind":"affirmation","status":"valid"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "outbox", "events.json"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	_, err = a.PushEvents(nil, send)
	if err != nil || len(sent) != 1 || sent[0].Expires != statuslog.NoExpiry {
		t.Errorf("PushEvents() = %v and sent %+v, want one permanent affirmation", err, sent)
	}
}
