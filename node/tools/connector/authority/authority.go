// Package authority runs the rounds of one authority. A round reads the authority's log, then takes its rows from
// a snapshot, stores those that are new, checks them against the limits, sends them, and ends with a heartbeat.
//
// The connector says when to read, and an Authority decides what it may do with each read. Its steps run one at
// a time, through a workers.Mailbox, and nobody waits for a busy one: it keeps the steps of a Comparison for later,
// and skips those of a poll. Others see only its Status.
//
// The heartbeat promises that no licence passes which the table showed as not valid at a certain time. It is
// withheld during a hold that is not contained, and after a failed comparison.
package authority

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/send"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// Shared is what the authorities of one table have in common. Its fields must not change after the first Open.
type Shared struct {
	DB      *state.DB
	Node    *remote.Node
	Folders *report.Folders
	Limits  limit.Table

	SourceName  string
	StatusWords source.StatusWords
	Zone        *time.Location
	IsDryRun    bool
	// Location is the host and the path of the state directory, which distinguish it from a copy.
	Location string

	// NextSnapshotID is [snapshot.Reader.NextID].
	NextSnapshotID func() uint64
	// IsListed is [remote.Node.IsListed].
	IsListed func(ctx context.Context, code string) (bool, error)
	// CountStrays returns the members store and strays of an api.SourceSummary.
	CountStrays func() (store string, count int)
	// CheckSelfSigning returns an error if the connector cannot serve an authority that signs its own batches.
	CheckSelfSigning func(code string) error

	Log *slog.Logger
	// FailureLog is told when an authority starts or stops failing.
	FailureLog *slog.Logger
	// FirstLoadLevel is the level at which the events of a first load are logged.
	FirstLoadLevel slog.Level

	// OnParsed is called with the number of further rows that a comparison has parsed.
	OnParsed func(count int)
	// OnAudit is as in compare.Config.
	OnAudit func(compare.Audit)
	// TrackSending returns the function to call for each pending row of a round. countRows returns their number.
	TrackSending func(countRows func() int) (onRow func())

	lastLogReadID atomic.Uint64
	queuedStrays  atomic.Int64 // the number in the summary that any authority has queued last
}

// An Authority keeps one authority's part of the log equal to its rows. It is safe for concurrent use.
type Authority struct {
	shared  *Shared
	code    string
	log     *slog.Logger
	mailbox workers.Mailbox

	status         atomic.Pointer[Status] // written by the owner of the mailbox
	isComparing    atomic.Bool            // set while Join runs, and from Begin until Finish has ended
	isDisconnected atomic.Bool
	queuedSummary  atomic.Pointer[summaryPush] // set by the owner of the mailbox, and cleared by SendSummary

	// The owner of the mailbox owns the remaining fields.
	session *remote.Session
	store   *state.Store
	folder  *report.Folder
	sender  *send.Sender
	info    *remote.Authority // nil until it is loaded from the node

	table    tableCopy
	agenda   agenda
	attempts attempts
	turns    listingTurns
	summary  summaryState

	confirmedCode   string      // the code that a person has confirmed, or ""
	hold            *limit.Hold // as of the last round
	reportedCount   int         // the lines of the report
	lastHeartbeatAt time.Time
}

// An agenda is what an authority has to do next.
type agenda struct {
	logReadID uint64 // a later read of any authority's log has a higher ID

	needsReconcile     bool // something has changed that may let a pending row be sent
	isDue              bool // the next poll must read the log
	awaitsRows         bool // a poll has read the log, so the authority sends after the next incremental read
	awaitsComparison   bool // the authority has not stored the comparison that started last
	requestsComparison bool // a poll has failed, or has found a change that only a comparison can accept
	needsSummary       bool // a comparison has been stored since the last summary
}

// Open loads the state of an authority. The code is empty if the table has only one. Connect must be called
// before the first step.
func Open(shared *Shared, code string) (a *Authority, err error) {
	a = &Authority{
		shared:  shared,
		code:    code,
		log:     shared.Log,
		session: shared.Node.NewSession(),
		agenda:  agenda{needsReconcile: true},
	}
	if code != "" {
		a.log = shared.Log.With("authority", code)
	}

	if a.folder, err = shared.Folders.Open(code, a.log); err != nil {
		return nil, err
	}

	if a.store, err = shared.DB.OpenStore(code, shared.SourceName); err != nil {
		return nil, err
	}

	shared.Limits.Admit(a.store)
	a.sender = send.New(send.Config{
		Store:      a.store,
		Session:    a.session,
		SourceName: shared.SourceName,
		IsDryRun:   shared.IsDryRun,
	})
	a.publishStatus()
	return a, nil
}

// Code returns the code that was given to Open.
func (a *Authority) Code() string { return a.code }

// Log returns a logger that names the authority, unless its code is empty.
func (a *Authority) Log() *slog.Logger { return a.log }

// Connect sets the authority's tokens, of which there must be at least one.
func (a *Authority) Connect(tokens []string) {
	a.session.SetTokens(tokens)
	a.isDisconnected.Store(false)
}

// Disconnect makes the authority drop the comparison that it may still be waiting to store.
func (a *Authority) Disconnect() { a.isDisconnected.Store(true) }

// IsBusy reports whether a step is running or waiting.
func (a *Authority) IsBusy() bool { return a.mailbox.IsBusy() }

// Flush makes the group of j last until the steps that are running or waiting now have ended.
func (a *Authority) Flush(j *workers.Job) { a.mailbox.Post(j, func(*workers.Job) {}) }

// offer runs step unless the authority is busy, and reports whether it has.
func (a *Authority) offer(step func()) (hasRun bool) {
	return a.mailbox.Offer(func() {
		step()
		a.publishStatus()
	})
}

// post runs step now, or else after the steps that are running or waiting.
func (a *Authority) post(j *workers.Job, step func(*workers.Job)) {
	a.mailbox.Post(j, func(j *workers.Job) {
		step(j)
		a.publishStatus()
	})
}

// parseConfig returns the settings for parsing the authority's rows, without progress. It needs no ownership.
func (a *Authority) parseConfig(info *remote.Authority) parse.Config {
	return parse.Config{
		Authority:   info,
		Store:       a.store,
		SourceName:  a.shared.SourceName,
		StatusWords: a.shared.StatusWords,
		Zone:        a.shared.Zone,
		IsListed:    a.shared.IsListed,
		OnParsed:    func(int) {},
	}
}
