package connector

import (
	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
)

// A Hold is something that waits for a person's confirmation; see ConfirmHold.
type Hold = limit.Hold

// ChangeCounts holds the number of licences in a change, by kind of change.
type ChangeCounts = limit.ChangeCounts

// A StrayCount counts rows of a store that belong to no connected authority.
type StrayCount = snapshot.StrayCount

// A PassOutcome is the state after a pass. For a store, Rows counts the whole table, the other numbers
// cover all authorities, and the holds are in Store.
type PassOutcome struct {
	Rows     int   `json:"rows"`          // rows in the source at the last comparison
	Sent     int   `json:"sent"`          // events that this Connector has appended since it was opened
	Reported int   `json:"reported"`      // lines of the report
	Hold     *Hold `json:"held,omitzero"` // the change that is waiting for ConfirmHold

	// Stale is set if the rows are older than the heartbeat interval, as when an export was not renewed
	// or a standby has stopped. They cannot keep the authority's licences valid.
	Stale bool `json:"stale,omitzero"`

	// Undated counts the valid rows that have an identifier and no expiry date. Their files are valid only
	// if they state one.
	Undated int `json:"undated,omitzero"`
	// IsListing is set while some valid rows still wait for their listing.
	IsListing bool `json:"listing,omitzero"`

	Statuses map[string]int `json:"statuses,omitzero"` // set by a dry run: the events in Sent, by status

	Gaps Gaps `json:"gaps,omitzero"` // set only by RunPass

	Store *StoreOutcome `json:"store,omitzero"` // set only if there are Config.Profiles
}

// A StoreOutcome is the state of a store's authorities after a pass.
type StoreOutcome struct {
	StoreCounts
	// Authorities is sorted by code, and ends with the profiles that cannot be used.
	Authorities []AuthorityOutcome `json:"authorities"`
	// Strays is sorted by code, and is from the last comparison.
	Strays []StrayCount `json:"strays,omitzero"`
}

// StoreCounts holds the number of authorities in each AuthorityState, and the totals of the strays.
type StoreCounts struct {
	UpToDate int `json:"upToDate"`
	Waiting  int `json:"waiting"`
	Failing  int `json:"failing"`
	Loading  int `json:"loading"`

	StrayRows   int `json:"strayRows"`
	ValidStrays int `json:"validStrays"`
}

// An AuthorityState summarizes how an authority of a store is doing.
type AuthorityState string

// The states.
const (
	StateUpToDate AuthorityState = "up-to-date"
	StateWaiting  AuthorityState = "waiting" // for a confirmation; see Hold
	StateFailing  AuthorityState = "failing"
	StateLoading  AuthorityState = "loading" // its first comparison since the start, or its listing, has not finished
)

// An AuthorityOutcome is the state of one authority of a store.
type AuthorityOutcome struct {
	Authority string         `json:"authority"` // its code; empty for a profile that cannot be used
	Name      string         `json:"name"`      // from the trust list, or else the name of that profile
	State     AuthorityState `json:"state"`
	Error     string         `json:"error,omitzero"` // why the state is StateFailing

	// These are as in PassOutcome.
	Rows     int   `json:"rows"`
	Sent     int   `json:"sent"`
	Reported int   `json:"reported"`
	Hold     *Hold `json:"held,omitzero"`
	Undated  int   `json:"undated,omitzero"`
}

// newPassOutcome returns the outcome of a table with one authority.
func newPassOutcome(status *authority.Status) PassOutcome {
	outcome := PassOutcome{Rows: status.Counts.Rows, Hold: status.Hold}
	outcome.add(status)
	return outcome
}

// add adds the numbers of one authority, except for its rows.
func (o *PassOutcome) add(status *authority.Status) {
	o.Sent += status.Sent
	o.Reported += status.Reported
	o.Undated += status.Counts.Undated
	o.Stale = o.Stale || status.IsStale
	o.IsListing = o.IsListing || status.IsListing
	for name, count := range status.SentByStatus {
		if o.Statuses == nil {
			o.Statuses = map[string]int{}
		}

		o.Statuses[name] += count
	}
}

func (s *StoreOutcome) add(a AuthorityOutcome) {
	s.Authorities = append(s.Authorities, a)
	switch a.State {
	case StateUpToDate:
		s.UpToDate++
	case StateWaiting:
		s.Waiting++
	case StateFailing:
		s.Failing++
	case StateLoading:
		s.Loading++
	}
}

func newAuthorityOutcome(code string, rowCount int, status *authority.Status) AuthorityOutcome {
	a := AuthorityOutcome{
		Authority: code,
		Name:      status.Name,
		Rows:      rowCount,
		Sent:      status.Sent,
		Reported:  status.Reported,
		Hold:      status.Hold,
		Undated:   status.Counts.Undated,
	}

	switch err := status.Failure(); {
	case err != nil:
		a.State = StateFailing
		a.Error = err.Error()
	case a.Hold != nil:
		a.State = StateWaiting
	case !status.HasSent, status.IsListing:
		a.State = StateLoading
	default:
		a.State = StateUpToDate
	}

	return a
}
