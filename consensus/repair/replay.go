package repair

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
)

// A Replay is the time that a node needs for the entries of a Raft log.
type Replay struct {
	Entries  int
	Applying time.Duration // all entries in sequence; other writes of the cluster wait meanwhile
	Longest  time.Duration // the slowest entry
	Loading  time.Duration // loading the resulting state, as at a start, until it can be read
}

// ReplayLog measures applying the Raft log of a stopped node to a new state in dir, and loading that state. The log must still begin
// with entry 1. The node's data directory is unchanged.
func ReplayLog(cfg replica.Config, dir string) (done Replay, err error) {
	if err := cfg.Fill(); err != nil {
		return done, err
	}
	logs, err := raftlog.Open(replica.LogFile(cfg.Dir))
	if err != nil {
		return done, fmt.Errorf("replaying a Raft log: %w", err)
	}
	defer logs.Close()
	cfg.Dir = dir
	core := replica.New(cfg)
	if err = core.OpenState(); err == nil {
		err = done.apply(core, raftlog.Encrypted{Log: logs, Keys: cfg.Storage})
	}
	if err = errors.Join(err, core.Close(nil)); err != nil {
		return done, fmt.Errorf("replaying a Raft log: %w", err)
	}
	start := time.Now()
	core = replica.New(cfg)
	err = core.OpenState()
	done.Loading = time.Since(start)
	return done, errors.Join(err, core.Close(nil))
}

func (r *Replay) apply(core *replica.Replica, logs raft.LogStore) error {
	first, last, err := replica.Bounds(logs)
	if err != nil || first != 1 {
		return cmp.Or(err, fmt.Errorf("the log begins with entry %d, want 1", first))
	}
	for index := first; index <= last && core.Life().Failure() == nil; index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return err
		}
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue
		}
		start := time.Now()
		core.FSM().Apply(&entry)
		took := time.Since(start)
		r.Entries, r.Applying, r.Longest = r.Entries+1, r.Applying+took, max(r.Longest, took)
		if len(entry.Data) > 768<<10 { // pause like a cluster between foreign heads, or this would measure the disk
			time.Sleep(leader.UpdateGap)
		}
	}
	return core.Life().Failure()
}
