package authority_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/api"
)

// The key directory stores the API's sourceStatusCode under the name sourceCode.
func TestStoredEventsKeepTheirEncoding(t *testing.T) {
	a, dir := newAuthority(t)
	const stored = `{"key":"k","events":{"authority":"a","events":[{"status":"revoked","sourceCode":"07"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "outbox", "events.json"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	var sent []api.Event
	_, err := a.PushEvents(nil, func(_ string, in api.Events) error {
		sent = append(sent, in.Events...)
		return nil
	})
	if err != nil {
		t.Fatalf("PushEvents(): %v", err)
	}

	if len(sent) != 1 {
		t.Fatalf("PushEvents(): len(sent) = %v, want 1", len(sent))
	}

	if sent[0].SourceStatusCode != "07" {
		t.Errorf("PushEvents(): sent[0].SourceStatusCode = %q, want 07", sent[0].SourceStatusCode)
	}
}

// An affirmation without a date says that the date is unknown, so a retry must not make it permanent.
func TestUndatedAffirmationStaysUndated(t *testing.T) {
	a, dir := newAuthority(t)
	const stored = `{"key":"k","events":{"authority":"a","events":[{"kind":"affirmation","status":"valid"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "outbox", "events.json"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	var sent []api.Event
	_, err := a.PushEvents(nil, func(_ string, body api.Events) error {
		sent = append(sent, body.Events...)
		return nil
	})
	if err != nil {
		t.Fatalf("PushEvents(): %v", err)
	}

	if len(sent) != 1 {
		t.Fatalf("PushEvents(): len(sent) = %v, want 1", len(sent))
	}

	if !sent[0].Expires.IsZero() {
		t.Errorf("PushEvents(): Expires = %v, want no date", sent[0].Expires)
	}
}
