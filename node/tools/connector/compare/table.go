// Package compare finds the rows of an authority that say something new, and stores them as pending.
//
// A comparison reads the whole table. Table finds its differences, which may take minutes, and StoreDifferences
// stores them. A poll reads only the rows that have changed, and StorePoll does both at once.
package compare

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A Basis is what an authority's state said when it joined a comparison, before the table was read.
type Basis struct {
	Pass             uint64 // any later pass is that of a poll during the comparison
	OrphansConfirmed bool   // as in state.Record
	IsFirstLoad      bool   // as in state.Store
	IsDryRun         bool   // every listing must then be shown, so none goes to the backlog
}

// Differences is the result of a comparison.
type Differences struct {
	// Rows holds the rows that need attention: those that are new to the connector, missing from the table, or
	// at odds with the log, and those of orphans.
	Rows         *state.Sorter
	Read         *parse.Result // without its rows
	OrphanCount  int           // the orphans that are still valid
	BacklogCount int           // the rows that wait for their listing

	basis Basis
}

// Config describes the comparison of one authority.
type Config struct {
	Parse parse.Config
	Share snapshot.Share // of the whole table, without an error
	Basis Basis
	// OnAudit makes Table repeat the comparison without skipping anything, unless it is nil.
	OnAudit func(Audit)
}

// Table compares all rows of an authority with its store. It skips those that cannot have a different result than last
// time; see package memo. The caller must close the rows of the result.
//
// It changes nothing but the backlog, the memo and the records of files, so it may run beside the store's owner.
func Table(ctx context.Context, cfg Config) (*Differences, error) {
	v := cfg.Parse.Store.NewView()
	now := trust.TimeOf(time.Now())
	m := memo.Load(memo.Config{
		Store:        cfg.Parse.Store,
		View:         v,
		Share:        cfg.Share,
		Now:          now,
		Terms:        cfg.terms(v, now),
		IsDisposable: cfg.Basis.IsFirstLoad || cfg.Basis.IsDryRun, // all rows will change, or the state is a copy
	})
	defer m.Close()

	d, err := cfg.findDifferences(ctx, m)
	if err != nil {
		return nil, errors.Join(err, v.Close())
	}

	err = m.Save(ctx)
	if err == nil && cfg.OnAudit != nil {
		err = cfg.audit(ctx, m, d)
	}

	if err = errors.Join(err, v.Close()); err != nil {
		d.Rows.Close()
		return nil, err
	}

	return d, nil
}

// terms returns the memo.Config.Terms of the comparison.
func (cfg *Config) terms(v *state.View, now trust.Time) string {
	return fmt.Sprintln(cfg.Parse.Terms(), cfg.Basis.OrphansConfirmed, cfg.Basis.IsDryRun,
		v.SubjectKeys, v.HasSecondOfficer, v.HasCoverageStarted(now), v.HasEvents())
}

// findDifferences parses and compares what m cannot skip.
func (cfg *Config) findDifferences(ctx context.Context, m *memo.Memo) (*Differences, error) {
	read, err := parse.Changed(ctx, cfg.Parse, m)
	if err != nil {
		return nil, err
	}

	d, err := compareParsed(ctx, m, read, cfg.Basis)
	read.Rows.Close()
	read.Rows = nil
	return d, err
}
