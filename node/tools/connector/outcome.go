package connector

import (
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A PassOutcome is the state after a pass. For a store, Rows counts the whole table, the other numbers and
// Reasons cover all authorities, and the holds are in Store.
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

// tableCounts holds what the last comparison of a store has counted.
type tableCounts struct {
	rows   int
	strays []StrayCount
}

// A tenantStatus is what others may know about a tenant without its lock. It is immutable.
type tenantStatus struct {
	outcome       PassOutcome
	authority     *authorityInfo // may be nil
	err           error          // see tenant.failure
	comparisonErr error
	acceptedRows  int // see syncState.Rows
	hasSent       bool
	expiresAt     time.Time // when its last heartbeat becomes overdue; zero if no heartbeat is expected

	canPoll            bool
	hasListingsToSend  bool
	lastListingTurn    time.Time
	isStandbyBehind    bool
	needsReconcile     bool
	needsOneComparison bool // the tenant is in order, except that it has missed or lost a comparison
	awaitsRepair       bool // the tenant needs a comparison after somebody has repaired something
}

func (s *tenantStatus) hasLostRace() bool { return errors.Is(s.err, errLogChanged) }

// failure returns why the tenant has not sent all that it should, or nil.
func (t *tenant) failure() error {
	switch {
	case t.err != nil:
		return t.err
	case t.backlog.err != nil:
		return t.backlog.err
	case t.hasSent && t.authority != nil && !t.canVouch():
		return t.authority.checkHeartbeatInterval()
	}

	return nil
}

// publishStatus must be called under the tenant's lock.
func (t *tenant) publishStatus() {
	status := &tenantStatus{
		outcome:        t.outcome,
		authority:      t.authority,
		err:            t.failure(),
		comparisonErr:  t.comparisonErr,
		acceptedRows:   t.store.Rows,
		hasSent:        t.hasSent,
		canPoll:        t.canPoll(),
		needsReconcile: t.needsReconcile,

		hasListingsToSend: t.hasListingsToSend(),
		lastListingTurn:   t.backlog.lastTurnAt,
	}
	status.outcome.IsListing = t.backlog.hasRows
	status.outcome.Sent = t.totalSent
	status.outcome.Statuses = t.sentByStatus
	if t.lastComparison != nil {
		status.outcome.Rows = t.lastComparison.rowCount
		status.outcome.Undated = t.lastComparison.undatedCount
		interval := t.lastComparison.authority.heartbeatInterval()
		standby := t.lastComparison.Standby
		isOld := time.Since(t.lastComparison.AsOf) > interval || standby == source.StandbyOfUnknownAge
		status.outcome.Stale = interval != 0 && !t.cfg.DryRun && isOld
		status.isStandbyBehind = standby == source.StandbyBehind || standby == source.StandbyOfUnknownAge
	}

	expectsHeartbeat := t.hasSent && !t.cfg.DryRun && !t.outcome.Hold.stopsHeartbeat()
	if interval := t.authority.heartbeatInterval(); expectsHeartbeat && interval != 0 {
		status.expiresAt = t.lastHeartbeatAt.Add(interval)
	}

	isFailing := t.err != nil || t.comparisonErr != nil
	isMissingComparison := t.awaitsComparison || t.lastComparison == nil
	status.needsOneComparison = t.requestsComparison || (isMissingComparison && !isFailing)
	status.awaitsRepair = isFailing || t.outcome.Hold.mayEndWithRepair()
	t.status.Store(status)
}

// currentOutcome returns the state that the tenants have published.
func (c *Connector) currentOutcome() PassOutcome {
	m := c.members.Load()
	if !c.isStore() {
		return m.tenants[0].status.Load().outcome
	}

	counts := c.tableCounts.Load()
	store := &StoreOutcome{Authorities: make([]AuthorityOutcome, 0, len(m.tenants)), Strays: counts.strays}
	total := PassOutcome{Rows: counts.rows, Store: store}
	for _, t := range m.tenants {
		status := t.status.Load()
		total.add(&status.outcome)
		store.add(t.describe(status))
	}

	for _, p := range m.unusableProfiles {
		store.add(AuthorityOutcome{Name: p.Name, State: StateFailing, Error: p.Err.Error()})
	}

	for _, stray := range counts.strays {
		store.StrayRows += stray.Rows
		store.ValidStrays += stray.Valid
	}

	return total
}

// add adds the outcome of one authority to that of its store.
func (o *PassOutcome) add(other *PassOutcome) {
	o.Sent += other.Sent
	o.Reported += other.Reported
	o.Undated += other.Undated
	o.Stale = o.Stale || other.Stale
	o.IsListing = o.IsListing || other.IsListing
	for status, count := range other.Statuses {
		if o.Statuses == nil {
			o.Statuses = map[string]int{}
		}

		o.Statuses[status] += count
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

// describe returns the state of a store's tenant. It needs no lock.
func (t *tenant) describe(status *tenantStatus) AuthorityOutcome {
	a := AuthorityOutcome{
		Authority: t.code,
		Rows:      int(t.routedRows.Load()),
		Sent:      status.outcome.Sent,
		Reported:  status.outcome.Reported,
		Hold:      status.outcome.Hold,
		Undated:   status.outcome.Undated,
	}
	if status.authority != nil {
		a.Name = status.authority.Name
	}

	switch err := status.failure(); {
	case err != nil:
		a.State = StateFailing
		a.Error = err.Error()
	case a.Hold != nil:
		a.State = StateWaiting
	case !status.hasSent, status.outcome.IsListing:
		a.State = StateLoading
	default:
		a.State = StateUpToDate
	}

	return a
}

var errStaleRows = errors.New("the rows are older than the heartbeat interval; export the table again, or ask the operator for a longer interval")

var errStandbyBehind = errors.New("the rows are older than the heartbeat interval, because the database is a standby that has stopped following its primary; repair its replication, or read the primary")

var errHeartbeatOverdue = errors.New("the heartbeat is overdue, because no recent comparison has finished; if that lasts, check the speed of the database, the files and the link to the nodes")

// failure returns why the tenant cannot keep its licences valid, apart from a hold, or nil.
func (s *tenantStatus) failure() error {
	switch {
	case s.err != nil:
		return s.err
	case s.comparisonErr != nil:
		return s.comparisonErr
	case s.outcome.Stale && s.isStandbyBehind:
		return errStandbyBehind
	case s.outcome.Stale && !s.canPoll:
		return errStaleRows
	case !s.expiresAt.IsZero() && time.Now().After(s.expiresAt): // a tenant that is stuck publishes nothing
		return errHeartbeatOverdue
	case s.authority != nil:
		return s.authority.checkHeartbeatInterval()
	}

	return nil
}

// commonFailure returns an error if the last attempt of every authority has failed. It returns that of the
// first authority.
func (c *Connector) commonFailure() error {
	m := c.members.Load()
	if len(m.tenants) == 0 && len(m.unusableProfiles) > 0 {
		return fmt.Errorf("%s: %w", m.unusableProfiles[0].Name, m.unusableProfiles[0].Err)
	}

	var firstErr error
	for _, t := range m.tenants {
		err := t.status.Load().err
		if err == nil {
			return nil
		}

		if firstErr == nil {
			firstErr = err
		}
	}

	return firstErr
}
