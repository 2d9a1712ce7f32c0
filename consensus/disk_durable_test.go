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

// A crashImage holds the files of an exited node and the writes that it had acknowledged.
type crashImage struct {
	fs    []*vfs.MemFS // crash variants: only synced data, and all data
	logs  *raft.InmemStore
	acked uint64
	heads []*head.Document
}

// A diskRun is one run of a node that bootstraps, appends batches, signs heads and truncates its
// log while one step fails.
type diskRun struct {
	world    *consensustest.World
	injector *faultInjector
	fs       *vfs.MemFS
	logs     *raft.InmemStore

	mu       sync.Mutex
	acked    uint64
	heads    []*head.Document
	image    *crashImage // set when the process exits
	exitCode int         // the exit code
	opened   atomic.Bool
}

func newDiskRun(i *faultInjector) *diskRun {
	return &diskRun{world: consensustest.NewWorld(), injector: i, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()}
}

func (run *diskRun) config() Config {
	p := run.world.Provinces[local]
	c := cluster{world: run.world}
	_, transport := raft.NewInmemTransport("n1")
	cfg := c.config(&node{id: "n1", members: []Member{{ID: "n1", Address: "n1"}}, transport: transport})
	cfg.FS = run.injector.wrapFS(run.fs)
	cfg.LogStore = faultyLogStore{run.logs, run.injector}
	cfg.OperatorKey = p.OperatorKey()
	cfg.SnapshotThreshold = 8
	cfg.SnapshotInterval = time.Second
	cfg.TrailingLogs = 4
	cfg.AuditInterval = time.Second
	cfg.Exit = func(code int) {
		run.injector.mu.Lock()
		defer run.injector.mu.Unlock()

		if run.image == nil {
			run.exitCode = code
		}

		run.simulateExit()
		if strings.HasPrefix(run.injector.failedStep, "set ") && run.opened.Load() {
			runtime.Goexit() // Raft would panic
		}
	}

	return cfg
}

// captureImage copies the current files. The caller holds the injector's lock.
func (run *diskRun) captureImage(percents ...int) *crashImage {
	run.mu.Lock()
	defer run.mu.Unlock()

	r := &crashImage{logs: copyLogs(run.logs), acked: run.acked, heads: slices.Clone(run.heads)}
	for _, percent := range percents {
		r.fs = append(r.fs, run.fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: percent,
			RNG:                 rand.New(rand.NewPCG(1, 1)),
		}))
	}

	return r
}

func (run *diskRun) simulateExit() {
	if run.image == nil {
		run.image = run.captureImage(0, 100)
		run.injector.exited = true
	}
}

// runNode runs the node until it exits or is killed at the end, and returns its crash image.
func (run *diskRun) runNode(ctx context.Context, batches uint64) *crashImage {
	r, err := Open(run.config())
	if err == nil {
		run.opened.Store(true)
		runErr := make(chan error, 1)
		running, stop := context.WithCancel(ctx)
		go func() { runErr <- r.Run(running) }()
		run.writeBatches(ctx, r, batches)
		synctest.Wait() // a node that stopped is about to end the process
		run.injector.mu.Lock()
		run.simulateExit()
		run.injector.mu.Unlock()
		stop()
		<-runErr
		r.Close()
	}

	run.injector.mu.Lock()
	defer run.injector.mu.Unlock()

	run.simulateExit()
	return run.image
}

// writeBatches writes until it is finished or the node stops. It retries unacknowledged writes.
func (run *diskRun) writeBatches(ctx context.Context, r *Registry, batches uint64) {
	p := run.world.Provinces[local]
	list := p.NextList(nil).Raw
	steps := []func(context.Context) error{
		func(ctx context.Context) error { return r.AcceptNationalLists(ctx, run.world.RawNationalLists()) },
		func(ctx context.Context) error { return r.PublishTrustList(ctx, list) },
	}
	for number := uint64(1); number <= batches; number++ {
		signed := p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
		steps = append(steps, func(ctx context.Context) error {
			_, err := r.AppendBatch(ctx, signed)
			if err == nil {
				run.recordAck(number)
			}

			return err
		})
	}

	for _, step := range steps {
		for tries := 0; ; tries++ {
			attemptCtx, cancel := context.WithTimeout(ctx, 5*time.Second)
			err := step(attemptCtx)
			cancel()
			run.recordHead(r)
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
	run.recordHead(r)
}

func (run *diskRun) recordAck(number uint64) {
	run.mu.Lock()
	defer run.mu.Unlock()
	if run.image == nil {
		run.acked = number
	}
}

// recordHead notes the local head that the node shows.
func (run *diskRun) recordHead(r *Registry) {
	tx := r.ReadTx()
	defer tx.Close()

	p := tx.View.Provinces[local]
	if p == nil || p.Head == nil {
		return
	}

	run.mu.Lock()
	defer run.mu.Unlock()

	if n := len(run.heads); n == 0 || run.heads[n-1].Digest != p.Head.Digest {
		run.heads = append(run.heads, p.Head)
	}
}

// assertRecovers restarts the node from the image, and checks that it has all acknowledged writes
// and makes progress.
func (image *crashImage) assertRecovers(t *testing.T, what string, world *consensustest.World) {
	for i, fs := range image.fs {
		synctest.Test(t, func(t *testing.T) {
			what := fmt.Sprintf("%s, crash %d", what, i)
			time.Sleep(10 * time.Minute) // past what the node had written by its clock
			run := &diskRun{world: world, injector: &faultInjector{}, fs: fs, logs: copyLogs(image.logs)}
			r, err := Open(run.config())
			if err != nil {
				t.Fatalf("%s: Open() = %v", what, err)
			}

			run.opened.Store(true)
			runErr := make(chan error, 1)
			ctx, stop := context.WithCancel(t.Context())
			go func() { runErr <- r.Run(ctx) }()
			defer func() {
				stop()
				<-runErr
				if err := r.Close(); err != nil {
					t.Errorf("%s: Close() = %v", what, err)
				}

				time.Sleep(time.Minute)
			}()

			image.assertNothingLost(t, what, run, r)
		})
	}
}

func (image *crashImage) assertNothingLost(t *testing.T, what string, run *diskRun, r *Registry) {
	deadline := time.Now().Add(time.Minute)
	for !r.leader.Proposer.IsReady() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: no leader within a minute: %v", what, r.replica.Supervisor().Failure())
		}

		time.Sleep(20 * time.Millisecond)
	}

	tx := r.ReadTx()
	p := tx.View.Provinces[local]
	tx.Close()
	size := uint64(0)
	if p != nil {
		size = p.Log.Size
	}

	if size < image.acked || size > image.acked+1 {
		t.Fatalf("%s: the log has %d leaves, want the %d that were acknowledged, and perhaps one more",
			what, size, image.acked)
	}

	if n := len(image.heads); n > 0 && (p == nil || p.Head == nil || p.Head.Sequence < image.heads[n-1].Sequence) {
		t.Fatalf("%s: head %d was shown and is not held", what, image.heads[n-1].Sequence)
	}

	if image.acked == 0 {
		return // nothing was promised
	}

	signed := run.world.Provinces[local].SignBatch(size+1, consensustest.Revocation("later"))
	receipt, err := r.AppendBatch(t.Context(), signed)
	if err != nil || receipt.Position != size {
		t.Fatalf("%s: AppendBatch() = %+v, %v, want position %d", what, receipt, err, size)
	}

	time.Sleep(2 * time.Second)
	run.recordHead(r)
	if n := len(run.heads); n == 0 || run.heads[n-1].Log.Size != size+1 {
		t.Fatalf("%s: no head over the new batch was signed", what)
	}

	for _, a := range append(image.heads, run.heads...) {
		for _, b := range run.heads {
			if why, contradicts := head.Contradicts(a, b); contradicts {
				t.Fatalf("%s: two heads contradict each other: %s", what, why)
			}
		}
	}

	assertBatchesReadable(t, what, r, local, size)
}

// assertBatchesReadable checks that the event of every batch can be read.
func assertBatchesReadable(t *testing.T, what string, r *Registry, p trust.Province, batches uint64) {
	tx := r.ReadTx()
	defer tx.Close()
	for number := uint64(1); number <= batches; number++ {
		e := consensustest.Revocation(fmt.Sprint(number))
		if got, err := tx.Events(p, anyAuthority, e.Kind, e.Subject); err != nil || len(got) != 1 {
			t.Fatalf("%s: Events(of batch %d) = %d, %v, want one", what, number, len(got), err)
		}
	}
}

// batchesPerRun is large enough to cause two snapshots.
const batchesPerRun = 10

// While a node starts and appends batches, its disk is copied before many of its operations,
// including Pebble's own, as a power loss would leave it. A node that starts from any copy has all
// batches that were acknowledged by then, and makes progress.
func TestCrashAtManyMoments(t *testing.T) {
	const noUnsyncedData, allUnsyncedData = 0, 100 // the percentage that survives
	stride := 4
	if tier.Long {
		stride = 1
	}

	var images []*crashImage
	var world *consensustest.World
	synctest.Test(t, func(t *testing.T) {
		injector := &faultInjector{}
		run := newDiskRun(injector)
		n := 0
		injector.beforeStep = func() {
			n++
			if n%stride == 0 {
				images = append(images, run.captureImage(noUnsyncedData, allUnsyncedData))
			}
		}

		run.runNode(t.Context(), batchesPerRun)
		world = run.world
		time.Sleep(time.Minute)
	})

	acked := map[uint64]bool{}
	for n, image := range images {
		acked[image.acked] = true
		image.assertRecovers(t, fmt.Sprintf("moment %d of %d", n+1, len(images)), world)
	}

	if len(acked) < 5 {
		t.Errorf("the moments lay after %v acknowledged batches, want all over the run", acked)
	}
}

// The data directory is durable as soon as Open returns.
func TestDirectoryOutlivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		for _, name := range []string{"data/identity.json", "data/state/CURRENT"} {
			if _, err := c.nodes[0].fs.CrashClone(vfs.CrashCloneCfg{}).Stat(name); err != nil {
				t.Errorf("after a crash %s is gone: %v", name, err)
			}
		}
	})
}
