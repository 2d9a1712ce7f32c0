package api

import "github.com/hutong-project/hutong/trust"

// Activity is a page of the calling authority's recent changes, the newest first. It names no
// credential.
type Activity struct {
	Changes []ActivityEntry `json:"changes"`
	// present if there may be earlier changes, even if this page is empty; pass it as before
	Next uint64 `json:"next,omitzero"`
}

// An ActivityEntry counts the events with one kind and status in one batch. For a connector, which may
// send a batch every second, it counts those of one day in Beijing within the page.
type ActivityEntry struct {
	Recorded trust.Time `json:"recorded"` // of the newest batch
	Position uint64     `json:"position"` // of the newest batch
	Kind     string     `json:"kind"`     // as in an event
	Status   string     `json:"status"`   // as in an event
	// a status of a file has one event for each time that the authority has sealed the file
	Events int `json:"events"`
	// the events correct earlier events
	Correction bool `json:"correction,omitzero"`
	// a connector sent the events, rather than an officer or another program
	Connector bool `json:"connector,omitzero"`
	// the events no longer count
	Void bool `json:"void,omitzero"`
}
