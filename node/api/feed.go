package api

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxFeedWait is the longest time that a request for a page may wait for a change.
const MaxFeedWait = 30 * time.Second

// A ChangePage is a consecutive part of one province's changes.
type ChangePage struct {
	Province trust.Province `json:"province"`
	// the standing of the province's data; unless it is fresh, the node may be missing changes
	Standing registry.Standing `json:"standing"`
	// authorities whose heartbeat is overdue; the log may be missing their changes
	Overdue []string `json:"overdue,omitzero"`
	// the authorities that list all their licences, each with the time from which a licence without
	// a row is not known to be in force; if present, it replaces the previous value, and a reset
	// discards that value
	Positive map[string]trust.Time `json:"positive,omitzero"`
	// if present, discard all rows of the province first; the page restarts the log
	Reset   Reset    `json:"reset,omitzero"`
	Changes []Change `json:"changes"`
	Next    string   `json:"next"` // the cursor for the next request; store it together with the changes
	More    bool     `json:"more"` // whether the node already has another page
}

// A Change is one event and the state that results from it. Together, Province, Authority, Kind and
// Subject form the key of a table row.
type Change struct {
	Province  trust.Province `json:"province"`
	Position  uint64         `json:"position"` // the position of the batch in the log
	Index     uint32         `json:"index"`    // the index of the event in the batch
	Authority string         `json:"authority"`
	Kind      string         `json:"kind"`
	Subject   trust.Subject  `json:"subject"`
	// the status as the authority stated it; an earlier event may prevail
	Event statuslog.Status `json:"event"`
	// whether the event no longer counts; if so, either Status is in doubt, or InDoubtAfter or
	// LinkInDoubt is set
	Void             bool       `json:"void,omitzero"`
	Reason           string     `json:"reason,omitzero"`
	SourceStatusCode string     `json:"sourceStatusCode,omitzero"`
	Effective        trust.Time `json:"effective"`
	Recorded         trust.Time `json:"recorded"`
	// the status in force after this event; absent if unknown
	Status    statuslog.Status `json:"status,omitzero"`
	Since     trust.Time       `json:"since,omitzero"`
	Expires   trust.Time       `json:"expires,omitzero"`
	Successor *Replacement     `json:"successor,omitzero"`
	// the linked licence, for an affirmation or for the credential that an affirmation names; the
	// file also has the status of this credential
	Licence *trust.Subject `json:"licence,omitzero"`

	// InDoubtAfter is an expiry date that no longer counts. After that date the status is in doubt.
	// Until then, a row without a status is equivalent to no row.
	InDoubtAfter trust.Time `json:"inDoubtAfter,omitzero"`
	// LinkInDoubt is true if an affirmation that named a different licence no longer counts. If the
	// file would otherwise be valid, it is in doubt.
	LinkInDoubt bool `json:"linkInDoubt,omitzero"`
}

// A Replacement is the credential that replaces a transferred or superseded one.
type Replacement struct {
	Province trust.Province `json:"province"`
	Subject  trust.Subject  `json:"subject"`
}

// A Reset says why a page restarts the log.
type Reset string

// The causes of a reset.
const (
	// the request had no cursor
	ResetStart Reset = "start"
	// an epoch may start from a shorter log
	ResetEpoch Reset = "new-epoch"
	// subsequent events may have subjects that the reader cannot derive yet
	ResetSubjectKey Reset = "new-subject-key"
	// the last batch that was read is gone, or the set of batches that count or of truncated events
	// has changed
	ResetRewritten Reset = "rewritten"
)
