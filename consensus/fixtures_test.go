package consensus

import (
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	anyAuthority  = ""      // selects the events of all authorities
	policeAnchor  = 1       // index in the anchors of a test province's trust list
	ampleBytes    = 1 << 20 // a size limit that the leaves of a test do not reach
	auditDisabled = -1      // for Config.AuditRate
)

const secondsPerDay = 24 * 3600

// newSuspension returns a suspension that took effect three days ago.
func newSuspension(handle string) statuslog.Event {
	e := consensustest.Revocation(handle)
	e.Status = statuslog.StatusSuspended
	e.Effective = e.Effective - 3*secondsPerDay
	return e
}

// newReinstatement returns the event that lifts the suspension of newSuspension a day later.
func newReinstatement(handle string) statuslog.Event {
	e := consensustest.Revocation(handle)
	e.Status = statuslog.StatusValid
	e.Effective = e.Effective - 2*secondsPerDay
	return e
}

// A jumpingClock lets a day pass without a hundred thousand Raft heartbeats.
type jumpingClock struct{ ahead atomic.Int64 }

func (j *jumpingClock) configure(cfg *Config) { cfg.Clock = j.now }

func (j *jumpingClock) now() time.Time { return time.Now().Add(time.Duration(j.ahead.Load())) }

func (j *jumpingClock) jump(d time.Duration) { j.ahead.Add(int64(d)) }

// publishFiveBatches appends five batches to the local log and publishes them. It calls afterFourth
// with the leader when four are published.
func publishFiveBatches(c *cluster, afterFourth func(*node)) {
	c.t.Helper()
	for i, handle := range []string{"a", "b", "c", "d"} {
		c.revokeHandleInBatch(handle, uint64(i+1))
	}

	afterFourth(c.waitForPublication())
	c.revokeHandleInBatch("e", 5)
	c.waitForPublication()
}

// takeBackupWithUnpublishedBatch returns a backup of a copy of c that has accepted a batch after
// its last head.
func takeBackupWithUnpublishedBatch(c *cluster, batch []byte) []byte {
	c.t.Helper()
	saved := takeBackup(c.t, c.waitForPublication())
	keyless := c.startFromBackup(1, saved, repair.RestoreOptions{NoOtherProvince: true}, func(cfg *Config) {
		cfg.HeadKeys = nil
	})
	defer keyless.stop(keyless.nodes[0])

	keyless.waitForRecovery()
	if _, err := keyless.leader().AppendBatch(c.t.Context(), batch); err != nil {
		c.t.Fatal(err)
	}

	return takeBackup(c.t, keyless.nodes[0])
}

// localLogSize returns the number of leaves in the local province's log.
func localLogSize(r *Registry) uint64 {
	tx := r.ReadTx()
	defer tx.Close()

	if p := tx.View.Provinces[local]; p != nil {
		return p.Log.Size
	}

	return 0
}
