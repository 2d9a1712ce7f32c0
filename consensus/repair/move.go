package repair

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// MoveOptions describes the federation into which Move takes a node.
type MoveOptions struct {
	// NationalList is the list that the new configuration pins.
	NationalList *national.Document
	// ObsoleteNames lists the files and directories in the data directory that are not carried over.
	ObsoleteNames []string
	// CheckState may refuse the move, given the node's final state in its old federation. That state
	// has a national list.
	CheckState func(*registry.View) error
}

// NeedsMove reports whether the node's data belongs to a federation other than the one that pin
// identifies, or a move was interrupted between its two renames. It writes nothing.
func NeedsMove(dir string, pin trust.Digest) bool {
	if identity, err := datadir.ReadIdentity(store.DiskFS, dir); err == nil {
		return identity.Pin != pin
	}

	_, err := store.DiskFS.Stat(dir + datadir.MovingSuffix)
	return err == nil
}

// Move converts the data directory of a stopped pilot for the federation that cfg pins; see
// state.LeaveFederation. Every entry in the Raft log takes effect first, because the state of a
// killed node lags behind the writes that the node has acknowledged.
//
// Move works on a copy that shares the database's tables with the original, which is kept as
// Dir.before-move. After a crash between the two renames the node does not start, and Move begins
// again from the original. It does nothing if the directory has already been moved.
//
// A refusal leaves the data unchanged. Move returns ErrNodeRunning if the node is running.
func Move(cfg replica.Config, opts MoveOptions) error {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return err
	}

	if err := opts.NationalList.CheckPinned(cfg.Pin); err != nil {
		return err
	}

	fsys := cfg.FileSystem()
	if err := undoInterruptedSwap(fsys, cfg.Dir, datadir.MovingSuffix, datadir.BeforeMoveSuffix); err != nil {
		return err
	}

	identity, err := datadir.ReadIdentity(fsys, cfg.Dir)
	if err != nil {
		return err
	}

	if identity.Pin == cfg.Pin {
		return nil
	}

	oldCfg := cfg
	oldCfg.Pin = identity.Pin
	return withOnlyMemberLocked(oldCfg, func(members raft.Configuration) error {
		originalDir := cfg.Dir + datadir.BeforeMoveSuffix
		if _, err := fsys.Stat(originalDir); err == nil {
			return fmt.Errorf("%s is left over from an earlier move; check that this is the right bundle, and rename that directory first",
				originalDir)
		}

		copyCfg := oldCfg
		copyCfg.Dir += datadir.MovingSuffix
		if err := opts.buildCopy(copyCfg, cfg, members); err != nil {
			return errors.Join(err, fsys.RemoveAll(copyCfg.Dir))
		}

		if err := store.MoveDir(fsys, cfg.Dir, originalDir); err != nil {
			return err
		}

		return store.MoveDir(fsys, copyCfg.Dir, cfg.Dir)
	})
}

// withOnlyMemberLocked calls f if the node is the only member of its cluster, and keeps the node
// from starting meanwhile. It locks the Raft log, because copying the state's lock file would
// release a lock on the state.
func withOnlyMemberLocked(cfg replica.Config, f func(raft.Configuration) error) error {
	if _, err := replica.ClaimDataDir(cfg); err != nil {
		return err
	}

	meta, raftLog, err := openRaftState(cfg)
	if isInUse(err) {
		return ErrNodeRunning
	}

	if err != nil {
		return fmt.Errorf("opening %s: %w", cfg.Dir, err)
	}

	defer raftLog.Close()

	servers, err := new(Inspection).load(raftlog.EncryptedLog{Log: raftLog, Keys: cfg.StorageKeys}, meta)
	if err != nil {
		return fmt.Errorf("reading the Raft log of %s: %w", cfg.Dir, err)
	}

	if !slices.Equal(replica.ServerIDs(servers), []string{cfg.NodeID}) {
		return trust.Refuse(trust.NotReady,
			"only the sole node of a cluster can change its federation; remove the other nodes with `hutong province node remove`, or rename the data directory if the coordinator discarded the node's first national list")
	}

	return f(raft.Configuration{Servers: servers})
}

// buildCopy copies newCfg.Dir to copyCfg.Dir and converts the copy. copyCfg has the old pin.
func (o MoveOptions) buildCopy(copyCfg, newCfg replica.Config, members raft.Configuration) error {
	fsys := copyCfg.FileSystem()
	if err := fsys.RemoveAll(copyCfg.Dir); err != nil {
		return err
	}

	shouldSkip := func(name string) bool { return name == disk.ReserveFile || slices.Contains(o.ObsoleteNames, name) }
	if err := store.CopyDir(fsys, newCfg.Dir, copyCfg.Dir, shouldSkip); err != nil {
		return err
	}

	return withReplica(copyCfg, func(rep *replica.Replica, dir *datadir.Dir) error {
		if err := replayLog(copyCfg, rep, members, rep.Supervisor().Failure); err != nil {
			return err
		}

		if err := o.convertState(rep, members); err != nil {
			return err
		}

		return dir.UpdateIdentity(func(id *datadir.Identity) {
			id.Pin = newCfg.Pin
			id.Cluster = newCfg.ClusterID()
		})
	})
}

func (o MoveOptions) convertState(rep *replica.Replica, members raft.Configuration) error {
	oldState := rep.StateSource().View()
	entry, isListed := o.NationalList.Province(oldState.LocalProvince)
	if !isListed {
		return trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			oldState.LocalProvince, o.NationalList.Sequence)
	}

	view, err := rep.Store().View()
	if err != nil {
		return err
	}
	defer view.Close()

	batch := rep.Store().NewBatch()
	if err := state.LeaveFederation(batch, view, entry); err != nil {
		batch.Discard()
		return err
	}

	if err := o.CheckState(oldState); err != nil {
		batch.Discard()
		return err
	}

	// The replay skips changes of the members.
	replica.StoreRaftConfiguration(batch, oldState.AppliedIndex, raft.EncodeConfiguration(members))
	if err := batch.Commit(); err != nil {
		return err
	}

	return rep.Store().Sync()
}
