package parse

import (
	"context"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A collector adds the source rows of one share to its Result.
type collector struct {
	parser        *parser
	result        *Result
	hasUsableName bool // some row has a file, or something other than a printed number

	trace     *memo.Trace // of the current source row
	onRowDone func(fingerprint uint64, _ memo.Tally) error

	onParsed     func(count int)
	reportedRows int
}

// newCollector returns a collector without onRowDone.
func newCollector(ctx context.Context, cfg Config, share snapshot.Share, v *state.View, trace *memo.Trace) *collector {
	p := newParser(cfg)
	if v.HasEvents() {
		p.logView = v
	}

	p.isListed = func(code string) (bool, error) {
		trace.Unsettle() // the next trust list may give a different answer
		return cfg.IsListed(ctx, code)
	}

	return &collector{
		parser:   p,
		trace:    trace,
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
}

// addAll parses the rows that visitRows yields.
func (c *collector) addAll(ctx context.Context, visitRows memo.Visitor) error {
	prefetcher := filePrefetcher{parser: c.parser, emit: c.add, maxQueued: 4 * runtime.GOMAXPROCS(0)}
	return prefetcher.finish(visitRows(ctx, prefetcher.add))
}

// finish returns the result, unless err says that parsing has failed.
func (c *collector) finish(err error) (*Result, error) {
	if err != nil {
		c.result.Rows.Close()
		return nil, err
	}

	c.reportProgress()
	return c.result, nil
}

// rowsPerReport is the number of rows without a file between two reports of progress.
const rowsPerReport = 1024

// add parses a source row, adds the resulting rows to the result, and counts it. file is nil if the row names none.
func (c *collector) add(sourceRow *source.Row, file *sealedFile) error {
	if c.result.Counts.Rows%rowsPerReport == 0 || file != nil {
		c.parser.now = time.Now() // a large share takes minutes
		c.reportProgress()
	}

	if namesPath(sourceRow) {
		c.trace.Unsettle() // the file may change although its row does not
	}

	identifierCell := sourceRow.Fields[source.ColumnIdentifier]
	c.hasUsableName = c.hasUsableName || file != nil || !isPrintedNumber(identifierCell)

	// One source row may expand to several rows, but counts once.
	var tally memo.Tally
	var entry censusEntry
	hasIdentifier := identifierCell != "" || (file != nil && file.identifier != "")
	err := c.parser.expandRow(sourceRow, file, func(r rules.Row) error {
		c.parser.addToEntry(&entry, &r)
		tally.IsValid = tally.IsValid || r.NamesValidLicence()
		tally.IsUndated = tally.IsUndated || (hasIdentifier && r.IsUndatedLicence())
		return c.addRow(&r)
	})
	if err != nil {
		return err
	}

	c.tallyStatus(sourceRow, &entry, &tally)
	c.count(tally)
	return c.onRowDone(sourceRow.Fingerprint, tally)
}

// addRow adds one of the rows to which the current source row expands.
func (c *collector) addRow(r *rules.Row) error {
	c.trace.AddRow(r)

	// Such a row may have dropped a time that is still in the future, or be known by its line. It may also count as an
	// unmapped word or an empty name, for which a memo.Tally has no room.
	if r.Flaw.LeavesStatusUnknown() || r.HasBadChanged {
		c.trace.Unsettle()
	}

	if r.HasEmptyName {
		c.result.Counts.EmptyNames++
	}

	changedAt := min(r.StatusChangedAt, c.parser.now.UnixMicro()) // the source's clock may be ahead
	c.result.LatestChangeAt = max(c.result.LatestChangeAt, changedAt)
	return c.result.Rows.Add(r)
}

// tallyStatus records the status word of a source row if it is not mapped. If the row's licence may be in force, it
// sets the problem of the tally, or else its type.
func (c *collector) tallyStatus(sourceRow *source.Row, entry *censusEntry, tally *memo.Tally) {
	// A row without a name may be a total or a signature below the table, for which --map would not help.
	status, isKnownStatus := c.parser.statusWords.Parse(sourceRow.Fields[source.ColumnStatus])
	if !isKnownStatus && entry.hasName {
		c.result.unmappedWords.Add(sourceRow)
	}

	// A licence whose status is unreadable is turned away too, unless it has expired.
	mayBeValid := status == statuslog.StatusValid || (entry.hasName && entry.problem == rules.ProblemUnknownStatus)
	switch {
	case !mayBeValid, entry.hasExpired:
	case entry.problem != 0:
		tally.Problem = entry.problem
	default:
		tally.TypeCode = entry.typeCode
		tally.TypeCount = 1
	}
}

// count adds the tally of one source row to the result.
func (c *collector) count(tally memo.Tally) {
	counts := &c.result.Counts
	counts.Rows++
	if tally.IsValid {
		counts.Valid++
	}

	if tally.IsUndated {
		counts.Undated++
	}

	if tally.Problem != 0 {
		c.result.Census.problems[tally.Problem]++
	}

	if tally.TypeCount != 0 {
		c.result.Census.addType(tally.TypeCode, tally.TypeCount)
	}
}

// addSkipped adds the counts of the rows that have not been parsed.
func (c *collector) addSkipped(skipped memo.Totals) {
	c.hasUsableName = c.hasUsableName || skipped.Rows > 0 // a row without one is never skipped

	counts := &c.result.Counts
	counts.Rows += skipped.Rows
	counts.Valid += skipped.Valid
	counts.Undated += skipped.Undated
	for problem, count := range skipped.Problems {
		c.result.Census.problems[problem] += count
	}

	for code, count := range skipped.Types {
		c.result.Census.addType(code, count)
	}
}

func (c *collector) reportProgress() {
	c.onParsed(c.result.Counts.Rows - c.reportedRows)
	c.reportedRows = c.result.Counts.Rows
}
