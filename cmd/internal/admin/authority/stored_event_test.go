package authority_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/api"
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

// An affirmation without a date says that the date is unknown, so a retry must not make it permanent.
func TestUndatedAffirmationStaysUndated(t *testing.T) {
	a, dir := create(t)
	const stored = `{"key":"k","events":{"authority":"a","events":[{"kind":"affirmation","status":"valid"}]}}`
	if err := os.WriteFile(filepath.Join(dir, "outbox", "events.json"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	var sent []api.Event
	_, err := a.PushEvents(nil, func(_ string, body api.Events) error {
		sent = append(sent, body.Events...)
		return nil
	})
	if err != nil || len(sent) != 1 || !sent[0].Expires.IsZero() {
		t.Errorf("PushEvents() = %v and sent %+v, want one affirmation without a date", err, sent)
	}
}
