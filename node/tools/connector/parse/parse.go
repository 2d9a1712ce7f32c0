// Package parse turns an authority's source rows into the rows of package rules, sorted by key.
//
// One source row may give several: for its licence, each lower version of it, its licence key, and each signed
// range of its file. A fault of a row becomes that row's flaw. Only a fault of the configuration is an error.
package parse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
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

// Share parses all of an authority's rows in a poll, which must have no error. The caller must close the rows. Calls
// may run concurrently, even for one authority.
func Share(ctx context.Context, cfg Config, share snapshot.Share) (*Result, error) {
	view := cfg.Store.NewView()
	trace := memo.NewTrace(0) // nobody reads it
	c := newCollector(ctx, cfg, share, view, trace)
	c.onRowDone = func(uint64, memo.Tally) error {
		trace.Reset()
		return nil
	}

	return c.finish(errors.Join(c.addAll(ctx, share.Visit), view.Close()))
}

// Changed parses those rows of a comparison that m cannot skip. The counts and the census cover the skipped rows too.
// The caller must close the rows.
func Changed(ctx context.Context, cfg Config, m *memo.Memo) (*Result, error) {
	c := newCollector(ctx, cfg, m.Share, m.View, m.Trace)
	c.onRowDone = m.RecordRow
	err := m.ParseChanged(ctx, func(visitRows memo.Visitor) error { return c.addAll(ctx, visitRows) })
	c.addSkipped(m.Skipped())

	hasOnlyPrintedNumbers := m.Share.RowCount > 0 && !c.hasUsableName // a poll has too few rows to tell
	if err == nil && hasOnlyPrintedNumbers {
		err = source.ErrOnlyPrintedNumbers
	}

	return c.finish(err)
}

// Terms spells out the settings on which the result for a source row depends; see memo.Config.
func (cfg *Config) Terms() string {
	var codeTypes []string
	for code, isIssuedAsCode := range cfg.Authority.Shared.CodeTypes {
		if isIssuedAsCode {
			codeTypes = append(codeTypes, code)
		}
	}

	slices.Sort(codeTypes)
	epoch := time.Unix(0, 0).In(cfg.Zone) // a fixed zone's name need not show its offset
	return fmt.Sprintln(cfg.Authority.Authority, cfg.Authority.Shared.SubjectKeys, codeTypes,
		cfg.SourceName, cfg.StatusWords, cfg.Zone, epoch)
}

// newParser returns a parser without logView and isListed.
func newParser(cfg Config) *parser {
	p := &parser{
		authority:   cfg.Authority,
		subjectKeys: cfg.Authority.Shared.SubjectKeys,
		sourceName:  cfg.SourceName,
		statusWords: cfg.StatusWords,
		zone:        cfg.Zone,
		now:         time.Now(),
		store:       cfg.Store,

		expiryByCell: map[string]trust.Time{},
	}
	for _, key := range p.subjectKeys {
		p.subjectFuncs = append(p.subjectFuncs, key.NewSubjectFunc())
	}

	return p
}
