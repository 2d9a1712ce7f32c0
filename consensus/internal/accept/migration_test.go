package accept

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func (c *cluster) countLegacyLists() (count int) {
	tx := c.cfg.Source.ReadTx()
	defer tx.Close()

	lower, upper := store.AllLegacyListsRange()
	must(0, tx.StoreReader().Scan(lower, upper, func(_, _ []byte) error {
		count++
		return nil
	}))

	return count
}

// commitLegacyList commits the foreign province's next list as a leader of cluster version 1 does.
func (c *cluster) commitLegacyList() {
	doc := c.foreign.NextList(nil)
	must(c.VerifyAndCommit(c.t.Context(), func(tx *state.ReadTx) (any, error) {
		metadata, err := c.EvaluateNewList(c.t.Context(), tx, c.province(foreign), doc, nil)
		return &state.AcceptUpdate{
			Now:      now,
			Basis:    state.VerificationBasis{NationalDigest: tx.View.National.Digest},
			Province: foreign,
			Head:     c.foreign.NextHead(now, nil).Raw,
			List:     doc.Compressed(),
			Metadata: metadata,
		}, err
	}))
}

// The cluster has two foreign lists in the form of cluster version 1. The conversion gets ten
// minutes.
func TestRunMigration(t *testing.T) {
	for _, test := range []struct {
		name                               string
		isRaised, isLeader, hasCorruptList bool
		wantLegacyCount                    int
		wantLogLines                       []string
	}{
		{name: "a follower does not raise the version", wantLegacyCount: 2},
		{name: "a follower waits for the leader", isRaised: true, wantLegacyCount: 2},
		{
			name:         "the leader converts",
			isLeader:     true,
			wantLogLines: []string{"converting", "have been converted"},
		},
		{
			name:            "a corrupt list does not replace the copies of the followers",
			isLeader:        true,
			hasCorruptList:  true,
			wantLegacyCount: 1,
			wantLogLines:    []string{"converting", "cannot convert"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newVersionOneCluster(t)
				must(0, c.acceptNational(c.world.National()))
				c.commitLegacyList()
				c.commitLegacyList()
				if test.hasCorruptList {
					batch := c.db.NewBatch()
					batch.Set(store.LegacyListKey(foreign, c.foreign.Lists[0].Digest), c.foreign.Lists[1].Compressed())
					must(0, batch.Commit())
				}

				if test.isRaised {
					must(c.Commit(t.Context(), &state.RaiseClusterVersion{Version: state.VersionListBlocks}))
				}

				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()

				var log bytes.Buffer
				c.RunMigration(ctx, func() bool { return test.isLeader }, slog.New(slog.NewTextHandler(&log, nil)))
				if got := c.countLegacyLists(); got != test.wantLegacyCount {
					t.Errorf("%d legacy lists are left, want %d", got, test.wantLegacyCount)
				}

				if got, want := ctx.Err() == nil, test.wantLegacyCount == 0; got != want {
					t.Errorf("RunMigration() returned by itself = %t, want %t", got, want)
				}

				assertLogLines(t, log.String(), test.wantLogLines)
				got := slices.Collect(c.province(foreign).List.Select(list.ByID("police")).Entries())
				if len(got) != 1 {
					t.Errorf("the list in force has %d anchors of the police, want 1", len(got))
				}
			})
		})
	}
}

func assertLogLines(t *testing.T, log string, want []string) {
	t.Helper()
	if got := strings.Count(log, "\n"); got != len(want) {
		t.Errorf("the log has %d lines, want %d:\n%s", got, len(want), log)
	}

	for _, text := range want {
		if !strings.Contains(log, text) {
			t.Errorf("log = %q, want a line with %q", log, text)
		}
	}
}

func TestNewListsNeedNoConversion(t *testing.T) {
	c := newCluster(t)
	must(0, c.publish(c.local.NextList(nil)))
	if got := c.countLegacyLists(); got != 0 {
		t.Errorf("%d legacy lists are stored, want none", got)
	}

	var log bytes.Buffer
	must(0, c.Migrate(t.Context(), slog.New(slog.NewTextHandler(&log, nil))))
	assertLogLines(t, log.String(), nil)
}
