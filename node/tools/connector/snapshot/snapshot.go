// Package snapshot reads the table with one statement, and divides its rows among the authorities. The rows stay
// unparsed, because parsing needs the anchors of a row's authority. They wait in one temporary file, so that a slow
// authority keeps neither the statement nor the other authorities waiting.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// A Source provides the rows of a table.
type Source interface {
	// Read calls visit with every row of one snapshot. If since is not zero, it may leave out the
	// licences whose rows have not changed since then. Two calls may run concurrently.
	Read(ctx context.Context, since time.Time, visit func(*source.Row) error) (source.ReadResult, error)
}

// A Reader takes the snapshots of one table. It is safe for concurrent use.
type Reader struct {
	Source  Source
	Zone    *time.Location // of the times that have none
	TempDir string
	// OnRead is called with the progress of a read of the whole table. total is 0 if it is unknown.
	OnRead func(done, total int)

	lastID atomic.Uint64
}

// NextID returns the lowest ID that a snapshot can have if it has not begun yet.
func (r *Reader) NextID() uint64 { return r.lastID.Load() + 1 }

// A Snapshot is one read of the table, divided among the authorities. It is immutable.
type Snapshot struct {
	source.ReadResult
	Err error // why the table could not be read

	ID             uint64    // a read that begins later has a higher ID
	Since          time.Time // zero for the whole table
	TotalRows      int       // includes the rows that belong to nobody
	LatestChangeAt int64     // in Unix microseconds
	// UnmappedWords covers all authorities of a store, because one mapping applies to them. Otherwise it is nil.
	UnmappedWords source.UnmappedWords

	shares    map[string]*Share // has no entry for an authority without rows
	spillFile *spill.File
}

// Read reads the rows that have changed since the given time, or all rows if it is zero. A failure
// is recorded in the snapshot, which the caller must close.
func (r *Reader) Read(ctx context.Context, since time.Time, router Router) *Snapshot {
	s := &Snapshot{ID: r.lastID.Add(1), Since: since, shares: map[string]*Share{}, spillFile: spill.NewFile(r.TempDir)}
	s.Err = r.fill(ctx, s, router)
	return s
}

// rowsPerReport is the number of rows between two calls of OnRead.
const rowsPerReport = 1024

// fill reads the source into s. The statement runs meanwhile, so a row that router cannot place without the node is
// put aside until the statement has ended.
func (r *Reader) fill(ctx context.Context, s *Snapshot, router Router) (err error) {
	latestChange := latestTime{zone: r.Zone}
	doubtfulRows := s.newShare()
	s.ReadResult, err = r.Source.Read(ctx, s.Since, func(row *source.Row) error {
		if s.IsWholeTable() && s.TotalRows%rowsPerReport == 0 {
			r.OnRead(s.TotalRows, row.TotalRows)
		}

		s.TotalRows++
		latestChange.add(row.Fields[source.ColumnChangedAt])
		code, isConnected, err := router.Route(row)
		if errors.Is(err, errNeedsNode) {
			return doubtfulRows.add(row, fieldsForRouting)
		}

		if err != nil || !isConnected {
			return err
		}

		return s.add(code, row)
	})
	if err != nil {
		return err
	}

	if err := s.addDoubtfulRows(ctx, doubtfulRows, router); err != nil {
		return err
	}

	if err := router.Finish(s); err != nil {
		return err
	}

	s.LatestChangeAt = latestChange.unixMicro
	return explainSpillError(s.releaseBuffers())
}

// addDoubtfulRows routes the rows that fill has put aside.
func (s *Snapshot) addDoubtfulRows(ctx context.Context, rows *Share, router Router) error {
	return rows.Visit(ctx, func(row *source.Row) error {
		code, isConnected, err := router.RouteWithNode(ctx, row)
		if err != nil || !isConnected {
			return err
		}

		return s.add(code, row)
	})
}

// IsWholeTable reports whether the snapshot has all rows, and not only those that have changed.
func (s *Snapshot) IsWholeTable() bool { return s.Since.IsZero() }

// Close removes the copy of the table. Afterwards, no share can be read.
func (s *Snapshot) Close() { s.spillFile.Close() }

func (s *Snapshot) newShare() *Share { return &Share{Snapshot: s, bucket: new(spill.Bucket)} }

// add copies a row to the share of an authority.
func (s *Snapshot) add(code string, row *source.Row) error {
	share := s.shares[code]
	if share == nil {
		share = s.newShare()
		s.shares[strings.Clone(code)] = share // code may point into a large buffer
	}

	return share.add(row, fieldsForParsing)
}

// releaseBuffers moves the last rows of a large table to the file, because the snapshot lives until the
// slowest authority has finished.
func (s *Snapshot) releaseBuffers() error {
	if s.spillFile.IsEmpty() {
		return nil
	}

	for _, share := range s.shares {
		if err := s.spillFile.Spill(share.bucket); err != nil {
			return err
		}

		share.bucket.Buffer = nil
	}

	return nil
}

// explainSpillError leaves out the file's name, which is random and would make a lasting failure look
// like a new one each time.
func explainSpillError(err error) error {
	if err == nil {
		return nil
	}

	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	return fmt.Errorf("cannot save the query's result; check the free space in the state directory: %w", err)
}

// A latestTime finds the latest time of change in the whole table. With only its own latest time, a
// dormant authority would make each poll start months ago.
type latestTime struct {
	zone      *time.Location
	cell      string // the cell that add has accepted last
	unixMicro int64  // the result, which is never in the future
}

// add takes the time of change of one row. It ignores a time that is unreadable, or further ahead than the
// source's clock may be.
func (l *latestTime) add(cell string) {
	// A database writes times so that they sort as text. Missing the latest time would only lengthen a poll.
	if cell <= l.cell {
		return
	}

	now := time.Now()
	changedAt, err := statement.ParseTime(cell, l.zone)
	if err != nil || changedAt.After(now.Add(time.Duration(rules.MaxClockSkew)*time.Second)) {
		return
	}

	l.cell = cell
	l.unixMicro = max(l.unixMicro, min(changedAt.UnixMicro(), now.UnixMicro()))
}
