package api

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxFeedWait is the longest time that a request for a page may wait for a change.
const MaxFeedWait = 30 * time.Second

// A Page is a consecutive part of one province's changes.
type Page struct {
	Province trust.Province `json:"province"`
	// unless it is fresh, the node may lack changes
	Standing registry.Standing `json:"standing"`
	// authorities whose heartbeat is overdue; the log may lack their changes
	Overdue []string `json:"overdue,omitzero"`
	// if present, discard all rows of the province first; the page restarts the log
	Reset   Reset    `json:"reset,omitzero"`
	Changes []Change `json:"changes"`
	Next    string   `json:"next"` // the cursor for the next request; store it together with the changes
	More    bool     `json:"more"` // the node already has a further page
}

// A Change is one event and the state that results from it. Province, authority, kind and subject
// are the key of a table's row.
type Change struct {
	Province  trust.Province `json:"province"`
	Position  uint64         `json:"position"` // of the batch in the log
	Index     uint32         `json:"index"`    // of the event in the batch
	Authority string         `json:"authority"`
	Kind      string         `json:"kind"`
	Subject   trust.Subject  `json:"subject"`
	// as the authority stated it; an earlier event may prevail
	Event statuslog.Status `json:"event"`
	// the event no longer counts, and Status is in doubt, or InDoubtAfter or LinkInDoubt is set
	Void             bool             `json:"void,omitzero"`
	Reason           string           `json:"reason,omitzero"`
	SourceStatusCode string           `json:"sourceStatusCode,omitzero"`
	Effective        trust.Time       `json:"effective"`
	Recorded         trust.Time       `json:"recorded"`
	Status           statuslog.Status `json:"status,omitzero"` // in force after this event; absent means unknown
	Since            trust.Time       `json:"since,omitzero"`
	Expires          trust.Time       `json:"expires,omitzero"`
	Successor        *Replacement     `json:"successor,omitzero"`
	// of an affirmation, or of the credential that one names: the file also has the status of this
	// credential
	Licence *trust.Subject `json:"licence,omitzero"`

	// InDoubtAfter is an end that no longer counts. After it the status is in doubt. Until then a
	// row without a status is like no row.
	InDoubtAfter trust.Time `json:"inDoubtAfter,omitzero"`
	// LinkInDoubt says that an affirmation with another licence no longer counts. The file is in
	// doubt, if it would be valid.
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
	// further events may have subjects that the reader cannot derive yet
	ResetSubjectKey Reset = "new-subject-key"
	// the last batch read is gone, other batches count now, or other events are truncated
	ResetRewritten Reset = "rewritten"
)
