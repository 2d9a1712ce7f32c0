package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/audit"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/disk"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
)

// ErrRecover is returned when a node is not recovered. Its directory is as it was.
var ErrRecover = errors.New("the node is not recovered")

// A Recovery says how a node goes on after most of its cluster was lost.
type Recovery struct {
	Lost            []string // every other node of the cluster: none of them ever comes back under its id
	NoOtherProvince bool     // the operator states that no other province holds anything of this one
}

// Recover makes a cluster of one node from a stopped node whose cluster has lost its majority for good. What the node's
// Raft log holds counts from then on, also entries of which nobody knows whether the cluster had agreed on them; the
// other nodes count as removed, and the cluster is unsettled: it signs nothing before other provinces were asked what
// they hold. New nodes then join as usual.
//
// All of it happens to a copy beside the directory, which is opened, audited and started before it takes the
// directory's place. The directory itself is kept as Dir.before-recover. A crash leaves the one or the other, or,
// between the two moves, neither: the node then does not start, and Recover begins again from the directory as it was.
//
// Errors wrap ErrRecover for what is refused, and ErrWrongDir for another node's directory.
func Recover(ctx context.Context, cfg Config, how Recovery) (Inspection, error) {
	cfg, err := cfg.filled()
	if err != nil {
		return Inspection{}, err
	}
	disk := cfg.disk()
	if err := undoCutOff(cfg.Dir, disk); err != nil {
		return Inspection{}, fmt.Errorf("undoing a recovery that was cut off: %w", err)
	}
	found, unlock, err := inspect(&cfg, disk)
	if err != nil {
		return found, err
	}
	defer unlock()
	if err := how.check(found); err != nil {
		return found, err
	}
	before, copied := cfg.Dir+datadir.BeforeRecover, cfg
	if _, err := disk.Stat(before); err == nil {
		return found, fmt.Errorf("%w: %s is there from an earlier recovery; move it away first", ErrRecover, before)
	}
	copied.Dir += datadir.Recovering
	if err := disk.RemoveAll(copied.Dir); err != nil {
		return found, fmt.Errorf("recovering: %w", err)
	}
	if err = recoverCopy(ctx, cfg.Dir, &copied, how); err != nil {
		return found, errors.Join(fmt.Errorf("recovering a copy of %s: %w", cfg.Dir, err), disk.RemoveAll(copied.Dir))
	}
	if err := store.MoveDir(disk, cfg.Dir, before); err != nil {
		return found, fmt.Errorf("recovering: %w", err)
	}
	if err := store.MoveDir(disk, copied.Dir, cfg.Dir); err != nil {
		return found, fmt.Errorf("recovering: %w", err)
	}
	return found, nil
}

// undoCutOff moves the directory back that a recovery had moved away when it was cut off: both it and its copy lie
// beside, and in its place is nothing, or what a node leaves there that was started since and refused.
func undoCutOff(dir string, disk vfs.FS) error {
	names, err := disk.List(dir)
	if len(names) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, suffix := range []string{datadir.Recovering, datadir.BeforeRecover} {
		if _, err := disk.Stat(dir + suffix); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if err := disk.RemoveAll(dir); err != nil { // nothing is renamed over a folder, not even over an empty one
		return err
	}
	return store.MoveDir(disk, dir+datadir.BeforeRecover, dir)
}

// check wants exactly the other nodes given up: who names them knows which they are.
func (how *Recovery) check(found Inspection) error {
	others := found.others()
	if !slices.ContainsFunc(found.Members, func(m Inspected) bool { return m.ID == found.Node }) {
		return fmt.Errorf("%w: %s is not in the newest configuration of its own log; it was removed, or never let in", ErrRecover, found.Node)
	}
	for _, id := range how.Lost {
		if id == found.Node {
			return fmt.Errorf("%w: %s cannot be given up, it is the node that goes on", ErrRecover, id)
		}
		if !slices.Contains(others, id) {
			return fmt.Errorf("%w: the cluster has no node %.100q; the others are %s", ErrRecover, id, strings.Join(others, ","))
		}
	}
	for _, id := range others {
		if !slices.Contains(how.Lost, id) {
			return fmt.Errorf("%w: %s is not given up; only this node goes on, the others (%s) join again under new ids", ErrRecover, id, strings.Join(others, ","))
		}
	}
	return nil
}

// recoverCopy makes c.Dir from the directory from.
func recoverCopy(ctx context.Context, from string, c *Config, how Recovery) error {
	err := store.CopyDir(c.disk(), from, c.Dir, func(name string) bool { return name == disk.ReserveFile })
	if err != nil {
		return err
	}
	if err := recoverIn(ctx, c, c.disk(), how); err != nil {
		return err
	}
	return tryOut(ctx, c)
}

// recoverIn replays the log, gives Raft its new configuration, and audits the state.
func recoverIn(ctx context.Context, c *Config, fs vfs.FS, how Recovery) (err error) {
	r := newRegistry(*c)
	r.cfg.Exit = func(code int) { panic(fmt.Sprintf("the disk failed, exit code %d", code)) } // nothing is in place yet
	defer func() { err = errors.Join(err, r.closeAll()) }()
	if r.dir, err = claimed(c, fs); err != nil {
		return err
	}
	if err := r.openState(fs); err != nil {
		return err
	}
	logs, err := r.openLogs()
	if err != nil {
		return err
	}
	r.logs = logs
	if err := r.keepFolders(fs); err != nil {
		return err
	}
	if _, err := r.compareLog(logs); err != nil {
		return err
	}
	if err := r.loadMachine(); err != nil {
		return err
	}
	r.publish()
	self := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(c.NodeID), Address: raft.ServerAddress(c.self().Address)}}}
	_, names := raft.NewInmemTransport("")
	if err := raft.RecoverCluster(c.raft(), recovering{fsm{r}, how, self}, logs, logs, snapshots{r}, names, self); err != nil {
		return err
	}
	if err := r.failed(); err != nil {
		return err
	}
	const unlimited = 1 << 30
	check := audit.New(audit.Config{View: r.store.View, Pin: c.Pin, FS: fs, Dir: c.Dir, Rate: unlimited, Every: time.Hour, Logger: c.Logger})
	if err := check.Check(ctx); err != nil {
		return fmt.Errorf("the state does not verify: %w", err)
	}
	return nil
}

// recovering is the state machine as RecoverCluster gets it. The state is the only snapshot, so there is nothing to
// restore, and entries that it holds are passed over as always.
type recovering struct {
	fsm
	how  Recovery
	self raft.Configuration
}

// Restore has nothing to do.
func (f recovering) Restore(archive io.ReadCloser) error { return archive.Close() }

// Snapshot comes when all entries are applied: only now is the cluster unsettled, and the others are gone.
func (f recovering) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.r.failed(); err != nil {
		return nil, err
	}
	b := f.r.store.NewBatch()
	setMembers(b, f.r.machine.AppliedIndex(), raft.EncodeConfiguration(f.self))
	if err := state.MarkAlone(b, f.r.cfg.NodeID, f.how.Lost); err != nil {
		b.Drop()
		return nil, err
	}
	state.MarkRecovering(b, f.r.cfg.now(), fmt.Sprintf("its cluster lost %s for good and was recovered from this node alone", strings.Join(f.how.Lost, ", ")), f.how.NoOtherProvince)
	if err := b.Commit(); err != nil {
		return nil, err
	}
	return f.fsm.Snapshot()
}

// tryOut starts the recovered node without a network: it has to lead its cluster of one, unsettled.
func tryOut(ctx context.Context, c *Config) error {
	trial := *c
	_, trial.Transport = raft.NewInmemTransport(raft.ServerAddress(c.self().Address))
	trial.HeartbeatTimeout, trial.ElectionTimeout = 200*time.Millisecond, 200*time.Millisecond
	trial.Reserve, trial.AuditRate, trial.Link, trial.Witnesses = 0, -1, nil, nil
	r, err := Open(trial)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for r.raft.State() != raft.Leader && err == nil {
		if err = ctx.Err(); err == nil {
			err = r.pause(ctx)
		}
	}
	if err == nil {
		err = r.barrier(ctx)
	}
	if d := r.Reading(); err == nil && d.View.Recovering == nil {
		err = errors.Join(errors.New("the recovered cluster is not unsettled"), d.Close())
	} else {
		d.Close()
	}
	return errors.Join(err, r.Close())
}

// self returns this node as the configuration names it.
func (c *Config) self() Member {
	for _, m := range c.Members {
		if m.ID == c.NodeID {
			return m
		}
	}
	return Member{}
}
