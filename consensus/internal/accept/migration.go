package accept

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// This file migrates a cluster or mirror from cluster version 1: it raises the version, and then
// converts the trust lists. consensus/state/migration.go describes their stored form.
//
// Each list is converted by a single command that follows its blocks, and the remaining legacy
// lists are the only record of the progress. A new leader therefore just starts again.

const (
	conversionPollInterval  = time.Second // until this node leads, or the leader has raised the version
	conversionRetryInterval = 10 * time.Second
	// corruptListRetryInterval is the pause after a pass that left corrupt lists. Only a different
	// leader can convert them.
	corruptListRetryInterval = time.Hour
)

// errCorruptLegacyList is returned when a legacy list cannot be converted because it is corrupt.
var errCorruptLegacyList = errors.New("a stored trust list is corrupt")

// RunMigration runs on every node and mirror. While mayPropose returns true, it puts
// state.VersionListBlocks in force and converts the legacy lists. Otherwise it waits for the leader to
// do so. It returns when no legacy list is left on this disk, or ctx is done.
func (v *Verifier) RunMigration(ctx context.Context, mayPropose func() bool, log *slog.Logger) {
	for pause := conversionPollInterval; sleep(ctx, pause) == nil; {
		var err error
		switch view := v.cfg.Source.View(); {
		case view.National == nil: // a new cluster gets its version with its first national list
			continue
		case mayPropose():
			err = v.Migrate(ctx, log)
		case view.ClusterVersion < state.VersionListBlocks:
			continue
		default:
			err = v.freeIfConverted(ctx)
		}

		pause = conversionRetryInterval
		switch {
		case err == nil || ctx.Err() != nil:
			return
		case errors.Is(err, errCorruptLegacyList):
			pause = corruptListRetryInterval
		case !errors.Is(err, errUnconverted):
			log.Warn("the conversion of the trust lists is incomplete and will be tried again", "error", err)
		}
	}
}

// ensureListBlocks raises cluster version 1, under which no trust list can be proposed. If that is
// not possible yet, it changes nothing and returns a NotReady refusal.
func (v *Verifier) ensureListBlocks(ctx context.Context) error {
	if v.cfg.Source.View().ClusterVersion >= state.VersionListBlocks {
		return nil
	}

	err := v.cfg.RaiseToListBlocks(ctx)
	if refusal, isRefused := trust.AsRefusal(err); isRefused && refusal.Code == trust.Behind {
		problem := fmt.Sprintf("no trust list can be accepted until the stored ones are converted: %s", refusal.Detail)
		v.migrationProblem.Store(&problem)
		return trust.Refuse(trust.NotReady, "%s", problem)
	}

	return err
}

// MigrationProblem returns why the last attempt to raise cluster version 1 was refused. It returns ""
// if no attempt was refused, or the version has been raised since.
func (v *Verifier) MigrationProblem() string {
	problem := v.migrationProblem.Load()
	if problem == nil || v.cfg.Source.View().ClusterVersion >= state.VersionListBlocks {
		return ""
	}

	return *problem
}

// errUnconverted is returned by freeIfConverted while legacy lists remain.
var errUnconverted = errors.New("some trust lists have not been converted yet")

// freeIfConverted calls freeConvertedLists once the leader has converted all lists.
func (v *Verifier) freeIfConverted(ctx context.Context) error {
	tx := v.cfg.Source.ReadTx()
	remaining, err := state.NextLegacyList(tx.StoreReader(), nil)
	_ = tx.Close()
	if err != nil {
		return err
	}

	if remaining != nil {
		return errUnconverted
	}

	return v.freeConvertedLists(ctx)
}

// freeConvertedLists returns the space of the converted lists to the file system. Pebble would keep
// it, and put it into every backup, until other writes happen to cause a compaction.
func (v *Verifier) freeConvertedLists(ctx context.Context) error {
	tx := v.cfg.Source.ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return err
	}

	lower, upper := store.AllLegacyListsRange()
	return db.Compact(ctx, lower, upper)
}

// Migrate raises cluster version 1 and converts all legacy lists, using at most half of a core. It
// logs and skips a corrupt list, and then fails after converting the others.
func (v *Verifier) Migrate(ctx context.Context, log *slog.Logger) error {
	if err := v.ensureListBlocks(ctx); err != nil {
		return err
	}

	c := &conversion{Verifier: v, log: log}

	// The lists in force come first, because converting them frees memory.
	for _, province := range v.cfg.Source.View().ProvinceCodes() {
		_, err := c.convertNext(ctx, func(tx *state.ReadTx) (*state.LegacyList, error) {
			p := tx.View.Provinces[province]
			if p == nil || p.List == nil {
				return nil, nil
			}

			return state.LoadLegacyList(tx.StoreReader(), province, p.List.Digest)
		})
		if err != nil {
			return err
		}
	}

	var prev *state.LegacyList
	for {
		next, err := c.convertNext(ctx, func(tx *state.ReadTx) (*state.LegacyList, error) {
			return state.NextLegacyList(tx.StoreReader(), prev)
		})
		if err != nil {
			return err
		}

		if next == nil {
			return c.finish(ctx)
		}

		prev = next
	}
}

// A conversion is one pass over the legacy lists.
type conversion struct {
	*Verifier
	log *slog.Logger

	convertedCount int
	hasCorruptList bool
	loggedAt       time.Time
}

// convertNext converts the list that find returns, and then pauses for as long as that took. It
// returns that list, which is nil if find has none.
func (c *conversion) convertNext(
	ctx context.Context,
	find func(*state.ReadTx) (*state.LegacyList, error),
) (*state.LegacyList, error) {
	startedAt := time.Now()
	tx := c.cfg.Source.ReadTx()
	legacyList, err := find(tx)
	if legacyList != nil {
		err = c.convert(ctx, tx, legacyList)
	}

	_ = tx.Close()
	switch {
	case errors.Is(err, errCorruptLegacyList):
		c.hasCorruptList = true
		c.log.Error("cannot convert a trust list; transfer the leadership to a different node, or reload the mirror",
			"list", legacyList.Province, "digest", legacyList.Digest.Short(), "error", err)
	case err != nil || legacyList == nil:
		return nil, err
	default:
		c.convertedCount++
		c.logProgress(legacyList)
	}

	return legacyList, sleep(ctx, time.Since(startedAt))
}

func (c *conversion) convert(ctx context.Context, tx *state.ReadTx, legacyList *state.LegacyList) error {
	release, err := c.cfg.Source.ListTurns.Await(ctx, list.SizeOf(legacyList.Compressed))
	if err != nil {
		return err
	}
	defer release()

	split, err := splitLegacyList(legacyList)
	if err != nil {
		return fmt.Errorf("%w: %v", errCorruptLegacyList, err)
	}

	command := &state.ConvertTrustList{Province: legacyList.Province, ListDigest: legacyList.Digest}
	if command.Manifest, err = c.putBlocks(ctx, tx, legacyList.Province, split); err != nil {
		return err
	}

	_, err = c.cfg.Proposer.Commit(ctx, command)
	return err
}

// splitLegacyList checks the list's digest first. The conversion replaces the copies of all nodes
// with this one, and the audit does not read old lists.
func splitLegacyList(legacyList *state.LegacyList) (*liststore.Split, error) {
	envelope, err := list.Decompress(legacyList.Compressed)
	if err != nil {
		return nil, err
	}

	if digest := envelope.Digest(); digest != legacyList.Digest {
		return nil, fmt.Errorf("the list has digest %s, expected %s", digest.Short(), legacyList.Digest.Short())
	}

	anchors, err := strictjson.ItemSpans(envelope.Payload, "anchors")
	if err != nil {
		return nil, err
	}

	return liststore.NewSplit(envelope, anchors, len(legacyList.Compressed)), nil
}

func (c *conversion) logProgress(lastList *state.LegacyList) {
	const interval = 30 * time.Second
	if time.Since(c.loggedAt) >= interval {
		c.loggedAt = time.Now()
		c.log.Info("converting the stored trust lists", "converted", c.convertedCount, "list", lastList.Province)
	}
}

func (c *conversion) finish(ctx context.Context) error {
	if err := c.freeConvertedLists(ctx); err != nil {
		return err
	}

	if c.hasCorruptList {
		return errCorruptLegacyList
	}

	if c.convertedCount > 0 {
		c.log.Info("all stored trust lists have been converted", "converted", c.convertedCount)
	}

	return nil
}

// sleep returns the error of ctx if that is done before d has passed.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}

	return ctx.Err()
}
