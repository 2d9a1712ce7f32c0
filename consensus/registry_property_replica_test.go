//go:build integration

package consensus

import (
	"bytes"
	"cmp"
	"io"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A bareReplica is a node without Raft: a log is given to its state machine as Raft would give it.
type bareReplica struct {
	t    *rapid.T
	fs   *vfs.MemFS
	core *replica.Replica
	*state.ViewSource
}

func openReplica(t *rapid.T, fs *vfs.MemFS) *bareReplica {
	r := replica.New(Config{
		Dir:             "data",
		FS:              fs,
		LocalProvince:   local,
		Logger:          slog.New(slog.DiscardHandler),
		ElectionTimeout: time.Second,
		Clock:           time.Now,
		Exit:            func(int) { panic("the node ended the process") },
	})
	if err := r.OpenState(); err != nil {
		t.Fatalf("opening a replica: %v", err)
	}

	return &bareReplica{t, fs, r, r.StateSource()}
}

// reopen closes the replica and opens its directory again.
func (r *bareReplica) reopen() *bareReplica {
	r.close()
	return openReplica(r.t, r.fs)
}

// crashAndReopen reopens the replica after a power loss.
func (r *bareReplica) crashAndReopen(percent int, seed uint64) *bareReplica {
	clone := r.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 1))})
	r.close()
	return openReplica(r.t, clone)
}

func (r *bareReplica) close() {
	if err := r.core.Close(nil); err != nil {
		r.t.Fatalf("closing a replica: %v", err)
	}
}

// apply gives the replica entries as one batch and returns the replies, by index, to those that it
// had not applied.
func (r *bareReplica) apply(logs []*raft.Log) map[uint64]state.Reply {
	replies := map[uint64]state.Reply{}
	for i, answer := range r.core.FSM().ApplyBatch(logs) {
		switch a := answer.(type) {
		case state.Reply:
			replies[logs[i].Index] = a
		case nil: // applied before, or of no concern to the registry
		default:
			r.t.Fatalf("applying entry %d = %v; the node stopped for %v",
				logs[i].Index, a, r.core.Supervisor().Failure())
		}
	}

	return replies
}

// takeSnapshot returns a snapshot of the state.
func (r *bareReplica) takeSnapshot() []byte {
	c, err := r.core.Store().Checkpoint()
	if err != nil {
		r.t.Fatalf("making a snapshot: %v", err)
	}
	defer c.Remove()

	var b bytes.Buffer
	if _, err := c.WriteTo(&b); err != nil {
		r.t.Fatalf("writing a snapshot: %v", err)
	}

	return b.Bytes()
}

func (r *bareReplica) restore(archive []byte) {
	h := consensustest.Must(store.VerifyArchive(bytes.NewReader(archive)))
	in := consensustest.Must(r.core.Snapshots().Create(
		raft.SnapshotVersionMax, h.Index, h.Term, raft.Configuration{}, 0, nil,
	))
	if _, err := io.Copy(in, bytes.NewReader(archive)); err != nil {
		r.t.Fatalf("receiving a snapshot: %v", err)
	}

	if err := in.Close(); err != nil {
		r.t.Fatalf("verifying a snapshot: %v", err)
	}

	_, received, err := r.core.Snapshots().Open(in.ID())
	if err := cmp.Or(err, r.core.FSM().Restore(received)); err != nil {
		r.t.Fatalf("restoring a snapshot: %v", err)
	}
}

func (r *bareReplica) appliedIndex() uint64 { return r.core.StateSource().View().AppliedIndex }

func (r *bareReplica) stateDigest() trust.Digest {
	v, err := r.core.Store().View()
	if err != nil {
		r.t.Fatalf("looking at a replica: %v", err)
	}
	defer v.Close()

	d, err := v.Digest()
	if err != nil {
		r.t.Fatalf("hashing a replica: %v", err)
	}

	return d
}

// assertReplicasEqual fails if two replicas of one log differ in their bytes or views.
func assertReplicasEqual(t *rapid.T, what string, a, b *bareReplica) {
	if a.appliedIndex() != b.appliedIndex() {
		t.Fatalf("%s: one replica is at entry %d, the other at %d", what, a.appliedIndex(), b.appliedIndex())
	}

	if x, y := a.stateDigest(), b.stateDigest(); x != y {
		t.Fatalf("%s: the same log gave the states %s and %s at entry %d", what, x.Short(), y.Short(), a.appliedIndex())
	}

	x, y := a.ReadTx(), b.ReadTx()
	defer x.Close()
	defer y.Close()

	if why := describeDifference(x.View, y.View); why != "" {
		t.Fatalf("%s: replicas with equal databases believe different things: %s", what, why)
	}
}

func describeDifference(a, b *registry.View) string {
	switch {
	case (a.National == nil) != (b.National == nil) || (a.National != nil && a.National.Digest != b.National.Digest):
		return "national list"
	case a.IsContested != b.IsContested ||
		a.LatestCommandTime != b.LatestCommandTime ||
		a.AppliedIndex != b.AppliedIndex:
		return "contested, newest or applied"
	case !reflect.DeepEqual(a.Recovery, b.Recovery):
		return "recovery"
	case !reflect.DeepEqual(a.ProvinceCodes(), b.ProvinceCodes()):
		return "provinces"
	}

	for _, code := range a.ProvinceCodes() {
		p := a.Provinces[code]
		q := b.Provinces[code]
		switch {
		case p.Log != q.Log:
			return "log of " + string(code)
		case (p.Head == nil) != (q.Head == nil) || (p.Head != nil && p.Head.Digest != q.Head.Digest):
			return "head of " + string(code)
		case (p.List == nil) != (q.List == nil) || (p.List != nil && p.List.Digest != q.List.Digest):
			return "list of " + string(code)
		case (p.Equivocation == nil) != (q.Equivocation == nil):
			return "proof against " + string(code)
		case len(p.IgnoredLeaves)+len(q.IgnoredLeaves) > 0 && !reflect.DeepEqual(p.IgnoredLeaves, q.IgnoredLeaves):
			return "what counts of " + string(code)
		}
	}

	return ""
}
