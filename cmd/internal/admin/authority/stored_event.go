package authority

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A storedEvent is an api.Event as the key directory stores it. It has its own JSON names, so that
// existing files stay readable when a name in the API changes.
type storedEvent struct {
	Kind             string         `json:"kind,omitzero"`
	Handle           string         `json:"handle,omitzero"`
	Identifier       string         `json:"identifier,omitzero"`
	File             trust.Digest   `json:"file,omitzero"`
	Seal             *api.SealName  `json:"seal,omitzero"`
	Subject          *trust.Subject `json:"subject,omitzero"`
	Status           string         `json:"status"`
	Reason           string         `json:"reason,omitzero"`
	SourceStatusCode string         `json:"sourceCode,omitzero"`
	Effective        *trust.Time    `json:"effective,omitzero"`
	Expires          trust.Time     `json:"expires,omitzero"`
	Successor        *api.Link      `json:"successor,omitzero"`
	Corrects         *api.Position  `json:"corrects,omitzero"`
	Licence          *trust.Subject `json:"licence,omitzero"`
	NeverAffirmed    bool           `json:"neverAffirmed,omitzero"`
}

func toStoredEvents(events []api.Event) []storedEvent {
	stored := make([]storedEvent, len(events))
	for i, event := range events {
		stored[i] = storedEvent(event)
	}

	return stored
}

func toAPIEvents(stored []storedEvent) []api.Event {
	events := make([]api.Event, len(stored))
	for i, event := range stored {
		events[i] = api.Event(event)
	}

	return events
}
