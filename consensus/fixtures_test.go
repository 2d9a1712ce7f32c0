package consensus

import (
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const dayLong = 24 * 3600

// suspended and lifted are a suspension three days ago, and its end a day later.
func suspended(handle string) statuslog.Event {
	e := consensustest.Revocation(handle)
	e.Status = statuslog.StatusSuspended
	e.Effective = e.Effective - 3*dayLong
	return e
}

func lifted(handle string) statuslog.Event {
	e := consensustest.Revocation(handle)
	e.Status = statuslog.StatusValid
	e.Effective = e.Effective - 2*dayLong
	return e
}

// A jumpingClock lets a day pass without a hundred thousand Raft heartbeats.
type jumpingClock struct{ ahead atomic.Int64 }

func (j *jumpingClock) set(cfg *Config) { cfg.Clock = j.now }

func (j *jumpingClock) now() time.Time { return time.Now().Add(time.Duration(j.ahead.Load())) }

func (j *jumpingClock) jump(d time.Duration) { j.ahead.Add(int64(d)) }

// growOwn appends five batches to the local log and publishes them. It calls before when four are
// published.
func growOwn(c *cluster, before func(*node)) {
	c.t.Helper()
	for i, handle := range []string{"a", "b", "c", "d"} {
		c.push(uint64(i+1), handle)
	}

	before(c.published())
	c.push(5, "e")
	c.published()
}

// unpublishedBackup returns a backup of a copy of c that has accepted a batch after its last head.
func unpublishedBackup(c *cluster, batch []byte) []byte {
	c.t.Helper()
	mute := c.restored(
		1,
		backupOf(c.t, c.published()),
		repair.RestoreOptions{NoOtherProvince: true},
		func(cfg *Config) { cfg.HeadKeys = nil },
	)
	defer mute.stop(mute.nodes[0])

	mute.awaitRecovery()
	if _, err := mute.leader().AppendBatch(c.t.Context(), batch); err != nil {
		c.t.Fatal(err)
	}

	return backupOf(c.t, mute.nodes[0])
}

// sizeOf returns how many leaves a node's own log has.
func sizeOf(r *Registry) uint64 {
	d := r.ReadTx()
	defer d.Close()

	if p := d.View.Provinces[own]; p != nil {
		return p.Log.Size
	}

	return 0
}
