package connector

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
)

// A singleTable is the table of one authority, which gets every row.
type singleTable struct {
	reader    *snapshot.Reader
	authority *authority.Authority
	connected *members
}

// openSingleTable opens the only authority, and sets the parts of c that differ from those for a store.
func openSingleTable(c *Connector) (table, error) {
	shared := c.shared
	shared.Limits = limit.SingleTable{CustomLimit: c.cfg.DailyChangeLimit}
	shared.FailureLog = slog.New(slog.DiscardHandler) // the authority's failure is that of the pass
	shared.FirstLoadLevel = slog.LevelInfo
	shared.CountStrays = func() (string, int) { return "", 0 }
	shared.CheckSelfSigning = func(code string) error {
		if c.cfg.Signer != nil {
			return nil
		}

		return fmt.Errorf("the authority %s signs its own batches; specify its key directory with --dir", code)
	}

	// Parsing takes far longer than reading, so it stands for both.
	c.progress.onLoad = c.cfg.Progress.OnRead
	c.reader.OnRead = func(int, int) { c.progress.advanceLoad(0) } // a display prints only when it gets a report
	shared.TrackSending = c.progress.trackSending

	a, err := authority.Open(shared, "")
	if err != nil {
		return nil, err
	}

	a.Connect([]string{c.cfg.Token})
	connected := &members{authorities: []*authority.Authority{a}}
	return &singleTable{reader: c.reader, authority: a, connected: connected}, nil
}

func (t *singleTable) members() *members { return t.connected }

func (t *singleTable) refresh(context.Context) error { return nil }

func (t *singleTable) read(ctx context.Context, since time.Time) (*snapshot.Snapshot, limit.Signs) {
	return t.reader.Read(ctx, since, snapshot.SingleRouter{}), limit.Signs{}
}

func (t *singleTable) rowCount(string) int { return t.authority.Status().Counts.Rows }

func (t *singleTable) outcome() PassOutcome { return newPassOutcome(t.authority.Status()) }

func (t *singleTable) isShared() bool { return false }
