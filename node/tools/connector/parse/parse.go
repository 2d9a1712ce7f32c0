// Package parse turns an authority's source rows into the rows of package rules, sorted by key.
//
// One source row may give several: for its licence, each lower version of it, its licence key, and each signed
// range of its file. A fault of a row becomes that row's flaw. Only a fault of the configuration is an error.
package parse

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Config holds what the meaning of a row depends on.
type Config struct {
	Authority   *remote.Authority
	Store       *state.Store // for the copy of the log, and the records of files
	SourceName  string
	StatusWords source.StatusWords
	Zone        *time.Location // of the times that have none
	// IsListed reports whether the trust list has an anchor for an authority.
	IsListed func(ctx context.Context, code string) (bool, error)
	// OnParsed is called with the number of source rows since its last call.
	OnParsed func(count int)
}

// Counts holds the numbers of source rows.
type Counts struct {
	Rows       int
	EmptyNames int // the rows that have neither an identifier nor a file
	Valid      int // the rows that name a licence and say that it is valid
	Undated    int // those of the valid ones that have an identifier, and no expiry date
}

// A Result is the parsed rows of one share.
type Result struct {
	source.ReadResult
	Rows           *state.Sorter
	Counts         Counts
	LatestChangeAt int64 // in Unix microseconds
	Census         Census

	unmappedWords, tableWords source.UnmappedWords // see snapshot.Snapshot for the latter
}

// Share parses an authority's rows of a snapshot that has no error. The caller must close the rows. Calls may run
// concurrently, even for one authority.
func Share(ctx context.Context, cfg Config, share snapshot.Share) (*Result, error) {
	p := newParser(ctx, cfg)
	logView := cfg.Store.NewView()
	if logView.HasEvents() {
		p.logView = logView
	}

	c := &collector{
		parser:   p,
		onParsed: cfg.OnParsed,
		result: &Result{
			ReadResult:     share.ReadResult,
			Rows:           cfg.Store.NewSorter(),
			LatestChangeAt: share.LatestChangeAt,
			Census:         newCensus(),
			unmappedWords:  source.UnmappedWords{},
			tableWords:     share.UnmappedWords,
		},
	}
	prefetcher := filePrefetcher{parser: p, emit: c.add, maxQueued: 4 * runtime.GOMAXPROCS(0)}
	err := share.Visit(ctx, prefetcher.add)
	err = prefetcher.finish(err)
	err = errors.Join(err, logView.Close())

	hasOnlyPrintedNumbers := share.RowCount > 0 && !c.hasUsableName
	if err == nil && hasOnlyPrintedNumbers && share.IsWholeTable() { // a poll has too few rows to tell
		err = source.ErrOnlyPrintedNumbers
	}

	if err != nil {
		c.result.Rows.Close()
		return nil, err
	}

	c.reportProgress()
	return c.result, nil
}

func newParser(ctx context.Context, cfg Config) *parser {
	return &parser{
		authority:   cfg.Authority,
		subjectKeys: cfg.Authority.Shared.SubjectKeys,
		sourceName:  cfg.SourceName,
		statusWords: cfg.StatusWords,
		zone:        cfg.Zone,
		now:         time.Now(),
		store:       cfg.Store,
		isListed:    func(code string) (bool, error) { return cfg.IsListed(ctx, code) },
	}
}

// A collector adds the source rows of one share to its Result.
type collector struct {
	parser        *parser
	result        *Result
	hasUsableName bool // some row has a file, or something other than a printed number

	onParsed     func(count int)
	reportedRows int
}

// rowsPerReport is the number of rows without a file between two reports of progress.
const rowsPerReport = 1024

// add parses a source row, adds the resulting rows to the result, and counts it. file is nil if the row names none.
func (c *collector) add(sourceRow *source.Row, file *sealedFile) error {
	counts := &c.result.Counts
	if counts.Rows%rowsPerReport == 0 || file != nil { // a large share takes minutes, so the time must be renewed too
		c.parser.now = time.Now()
		c.reportProgress()
	}

	counts.Rows++
	identifierCell := sourceRow.Fields[source.ColumnIdentifier]
	c.hasUsableName = c.hasUsableName || file != nil || !isPrintedNumber(identifierCell)

	hasIdentifier := identifierCell != "" || (file != nil && file.identifier != "")
	before := *counts // one source row may expand to several rows, but counts once
	var entry censusEntry
	err := c.parser.expandRow(sourceRow, file, func(r rules.Row) error {
		c.parser.addToEntry(&entry, &r)
		if r.NamesValidLicence() {
			counts.Valid = before.Valid + 1
		}

		if hasIdentifier && r.IsUndatedLicence() {
			counts.Undated = before.Undated + 1
		}

		if r.HasEmptyName {
			counts.EmptyNames++
		}

		changedAt := min(r.StatusChangedAt, c.parser.now.UnixMicro()) // the source's clock may be ahead
		c.result.LatestChangeAt = max(c.result.LatestChangeAt, changedAt)
		return c.result.Rows.Add(&r)
	})

	c.countStatus(sourceRow, &entry)
	return err
}

// countStatus records the status word of a source row if it is not mapped, and adds the row to the census if its
// licence may be in force.
func (c *collector) countStatus(sourceRow *source.Row, entry *censusEntry) {
	// A row without a name may be a total or a signature below the table, for which --map would not help.
	status, isKnownStatus := c.parser.statusWords.Parse(sourceRow.Fields[source.ColumnStatus])
	if !isKnownStatus && entry.hasName {
		c.result.unmappedWords.Add(sourceRow)
	}

	// A licence whose status is unreadable is turned away too, unless it has expired.
	mayBeValid := status == statuslog.StatusValid || (entry.hasName && entry.problem == rules.ProblemUnknownStatus)
	if mayBeValid && !entry.hasExpired {
		c.result.Census.add(entry)
	}
}

func (c *collector) reportProgress() {
	c.onParsed(c.result.Counts.Rows - c.reportedRows)
	c.reportedRows = c.result.Counts.Rows
}
