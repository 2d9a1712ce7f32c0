package api

import "github.com/hutong-project/hutong/trust"

// Activity is a page of the calling authority's recent changes, newest first. It does not identify
// any credential.
type Activity struct {
	Changes []ActivityEntry `json:"changes"`
	// the cursor to pass as `before` to get the next page; present if there may be earlier changes,
	// even if this page is empty
	Next uint64 `json:"next,omitzero"`
}

// An ActivityEntry counts the events of one kind, status and submitter in one batch. For a
// connector, which may send a batch every second, it counts all such events within the page that
// fall on the same day in Beijing time.
type ActivityEntry struct {
	Recorded trust.Time `json:"recorded"` // when the newest of the counted batches was recorded
	Position uint64     `json:"position"` // the log position of the newest of the counted batches
	Kind     string     `json:"kind"`     // the kind of the events; see Event.Kind
	Status   string     `json:"status"`   // the status that the events state; see Event.Status
	// the number of events; a change to a file's status has one event for each time that the
	// authority has sealed the file
	Events int `json:"events"`
	// whether the events correct earlier events
	Correction bool `json:"correction,omitzero"`
	// the name in the access token, certificate or account of the officer or program that submitted or
	// proposed the events; absent if the cluster has no record, as for a batch that it recovered from
	// another province
	Submitter string `json:"submitter,omitzero"`
	// whether the submitter is a program
	Machine bool `json:"machine,omitzero"`
	// the name of the second officer, if the events were proposed and approved
	Approver string `json:"approver,omitzero"`
	// whether a connector sent the events, rather than an officer or another program
	Connector bool `json:"connector,omitzero"`
	// whether the events no longer count
	Void bool `json:"void,omitzero"`
}

// HeldChanges describes the mass changes that the calling authority's connectors are holding.
type HeldChanges struct {
	// the number of licences and files that are indeterminate until a person confirms their change or
	// repairs their rows, according to the connectors' latest summaries; it excludes those that were
	// not valid before the change
	Count int `json:"count"`
}
