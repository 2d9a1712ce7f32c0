package consensus

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// remains are the files of an exited node and the writes that it had acknowledged.
type remains struct {
	fs    []*vfs.MemFS // crash variants: only synced data, and all data
	logs  *raft.InmemStore
	acked uint64
	heads []*head.Document
}

// A diskRun is one run of a node that bootstraps, appends batches, signs heads and truncates its
// log while one step fails.
type diskRun struct {
	world *consensustest.World
	i     *injector
	fs    *vfs.MemFS
	logs  *raft.InmemStore

	mu     sync.Mutex
	acked  uint64
	heads  []*head.Document
	left   *remains // set when the process exits
	code   int      // the exit code
	opened atomic.Bool
}

func newDiskRun(i *injector) *diskRun {
	return &diskRun{world: consensustest.NewWorld(), i: i, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()}
}

func (l *diskRun) config() Config {
	p := l.world.Provinces[own]
	c := cluster{world: l.world}
	_, transport := raft.NewInmemTransport("n1")
	cfg := c.config(&node{id: "n1", members: []Member{{ID: "n1", Address: "n1"}}, transport: transport})
	cfg.FS = l.i.files(l.fs)
	cfg.LogStore = stepLogs{l.logs, l.i}
	cfg.OperatorKey = p.OperatorKey()
	cfg.SnapshotThreshold = 8
	cfg.SnapshotInterval = time.Second
	cfg.TrailingLogs = 4
	cfg.AuditInterval = time.Second
	cfg.Exit = func(code int) {
		l.i.mu.Lock()
		defer l.i.mu.Unlock()

		if l.left == nil {
			l.code = code
		}

		l.end()
		if strings.HasPrefix(l.i.hit, "set ") && l.opened.Load() {
			runtime.Goexit() // Raft would panic
		}
	}

	return cfg
}

// remains copies the current files. The caller holds the injector's lock.
func (l *diskRun) remains(percents ...int) *remains {
	l.mu.Lock()
	defer l.mu.Unlock()

	r := &remains{logs: copyLogs(l.logs), acked: l.acked, heads: slices.Clone(l.heads)}
	for _, percent := range percents {
		r.fs = append(r.fs, l.fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: percent,
			RNG:                 rand.New(rand.NewPCG(1, 1)),
		}))
	}

	return r
}

func (l *diskRun) end() {
	if l.left == nil {
		l.left = l.remains(0, 100)
		l.i.ended = true
	}
}

// live runs the node until it exits or is killed at the end, and returns its remains.
func (l *diskRun) live(ctx context.Context, batches uint64) *remains {
	r, err := Open(l.config())
	if err == nil {
		l.opened.Store(true)
		ran := make(chan error, 1)
		running, stop := context.WithCancel(ctx)
		go func() { ran <- r.Run(running) }()
		l.work(ctx, r, batches)
		synctest.Wait() // a node that stopped is about to end the process
		l.i.mu.Lock()
		l.end()
		l.i.mu.Unlock()
		stop()
		<-ran
		r.Close()
	}

	l.i.mu.Lock()
	defer l.i.mu.Unlock()

	l.end()
	return l.left
}

// work writes until it is finished or the node stops. It retries unacknowledged writes.
func (l *diskRun) work(ctx context.Context, r *Registry, batches uint64) {
	p := l.world.Provinces[own]
	list := p.NextList(nil).Raw
	steps := []func(context.Context) error{
		func(ctx context.Context) error { return r.AcceptNationalLists(ctx, l.world.RawNationalLists()) },
		func(ctx context.Context) error { return r.PublishTrustList(ctx, list) },
	}
	for number := uint64(1); number <= batches; number++ {
		signed := p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
		steps = append(steps, func(ctx context.Context) error {
			_, err := r.AppendBatch(ctx, signed)
			if err == nil {
				l.acknowledged(number)
			}

			return err
		})
	}

	for _, step := range steps {
		for tries := 0; ; tries++ {
			within, cancel := context.WithTimeout(ctx, 5*time.Second)
			err := step(within)
			cancel()
			l.see(r)
			if r.replica.Supervisor().CheckRunning() != nil || tries == 5 {
				return
			}

			if err == nil {
				break
			}
		}

		time.Sleep(300 * time.Millisecond)
	}

	time.Sleep(3 * time.Second)
	l.see(r)
}

func (l *diskRun) acknowledged(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.left == nil {
		l.acked = number
	}
}

// see notes the local head that the node shows.
func (l *diskRun) see(r *Registry) {
	d := r.ReadTx()
	defer d.Close()

	p := d.View.Provinces[own]
	if p == nil || p.Head == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if n := len(l.heads); n == 0 || l.heads[n-1].Digest != p.Head.Digest {
		l.heads = append(l.heads, p.Head)
	}
}

// check restarts the node from its remains, and checks that it has all acknowledged writes and
// makes progress.
func (rem *remains) check(t *testing.T, what string, world *consensustest.World) {
	for i, fs := range rem.fs {
		synctest.Test(t, func(t *testing.T) {
			what := fmt.Sprintf("%s, crash %d", what, i)
			time.Sleep(10 * time.Minute) // past what the node had written by its clock
			l := &diskRun{world: world, i: &injector{}, fs: fs, logs: copyLogs(rem.logs)}
			r, err := Open(l.config())
			if err != nil {
				t.Fatalf("%s: Open() = %v", what, err)
			}

			l.opened.Store(true)
			ran := make(chan error, 1)
			ctx, stop := context.WithCancel(t.Context())
			go func() { ran <- r.Run(ctx) }()
			defer func() {
				stop()
				<-ran
				if err := r.Close(); err != nil {
					t.Errorf("%s: Close() = %v", what, err)
				}

				time.Sleep(time.Minute)
			}()

			rem.checkOpened(t, what, l, r)
		})
	}
}

func (rem *remains) checkOpened(t *testing.T, what string, l *diskRun, r *Registry) {
	deadline := time.Now().Add(time.Minute)
	for !r.leader.Proposer.IsReady() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: no leader within a minute: %v", what, r.replica.Supervisor().Failure())
		}

		time.Sleep(20 * time.Millisecond)
	}

	d := r.ReadTx()
	p := d.View.Provinces[own]
	d.Close()
	size := uint64(0)
	if p != nil {
		size = p.Log.Size
	}

	if size < rem.acked || size > rem.acked+1 {
		t.Fatalf("%s: the log has %d leaves, want the %d that were acknowledged, and perhaps one more",
			what, size, rem.acked)
	}

	if n := len(rem.heads); n > 0 && (p == nil || p.Head == nil || p.Head.Sequence < rem.heads[n-1].Sequence) {
		t.Fatalf("%s: head %d was shown and is not held", what, rem.heads[n-1].Sequence)
	}

	if rem.acked == 0 {
		return // nothing was promised
	}

	signed := l.world.Provinces[own].SignBatch(size+1, consensustest.Revocation("later"))
	receipt, err := r.AppendBatch(t.Context(), signed)
	if err != nil || receipt.Position != size {
		t.Fatalf("%s: AppendBatch() = %+v, %v, want position %d", what, receipt, err, size)
	}

	time.Sleep(2 * time.Second)
	l.see(r)
	if n := len(l.heads); n == 0 || l.heads[n-1].Log.Size != size+1 {
		t.Fatalf("%s: no head over the new batch was signed", what)
	}

	for _, a := range append(rem.heads, l.heads...) {
		for _, b := range l.heads {
			if why, yes := head.Contradicts(a, b); yes {
				t.Fatalf("%s: two heads contradict each other: %s", what, why)
			}
		}
	}

	checkEventsOf(t, what, r, own, size)
}

// checkEventsOf: the event of every batch is found.
func checkEventsOf(t *testing.T, what string, r *Registry, p trust.Province, batches uint64) {
	d := r.ReadTx()
	defer d.Close()
	for number := uint64(1); number <= batches; number++ {
		e := consensustest.Revocation(fmt.Sprint(number))
		if got, err := d.Events(p, "", e.Kind, e.Subject); err != nil || len(got) != 1 {
			t.Fatalf("%s: Events(of batch %d) = %d, %v, want one", what, number, len(got), err)
		}
	}
}

// runBatches are enough for two snapshots.
const runBatches = 10

// The power fails at many points of a run, including inside Pebble's own steps.
func TestCrashAtManyMoments(t *testing.T) {
	every := 4
	if tier.Long {
		every = 1
	}

	var all []*remains
	var world *consensustest.World
	synctest.Test(t, func(t *testing.T) {
		i := &injector{}
		l := newDiskRun(i)
		n := 0
		i.watch = func() {
			n++
			if n%every == 0 {
				all = append(all, l.remains(0, 100))
			}
		}

		l.live(t.Context(), runBatches)
		world = l.world
		time.Sleep(time.Minute)
	})

	acked := map[uint64]bool{}
	for n, rem := range all {
		acked[rem.acked] = true
		rem.check(t, fmt.Sprintf("moment %d of %d", n+1, len(all)), world)
	}

	if len(acked) < 5 {
		t.Errorf("the moments lay after %v acknowledged batches, want all over the run", acked)
	}
}

// TestDirectoryOutlivesACrash: once Open is done, the directory itself is on the disk.
func TestDirectoryOutlivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		for _, name := range []string{"data/identity.json", "data/state/CURRENT"} {
			if _, err := c.nodes[0].fs.CrashClone(vfs.CrashCloneCfg{}).Stat(name); err != nil {
				t.Errorf("after a crash %s is gone: %v", name, err)
			}
		}
	})
}
