package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/hutong-project/hutong/consensus/adopt"
	"github.com/hutong-project/hutong/consensus/agreement"
	"github.com/hutong-project/hutong/consensus/audit"
	"github.com/hutong-project/hutong/consensus/calls"
	"github.com/hutong-project/hutong/consensus/clocks"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/disk"
	"github.com/hutong-project/hutong/consensus/generations"
	"github.com/hutong-project/hutong/consensus/peers"
	"github.com/hutong-project/hutong/consensus/raftlog"
	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/recovery"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Registry is one node of the cluster. Its methods may be called by many goroutines.
type Registry struct {
	cfg   Config
	raft  *raft.Raft
	store *store.Store

	closers []func() error // opened by Open, in the order of opening
	hangUp  func()         // ends the traffic of Raft; nil: it is not this Registry's

	machine *state.Machine // owned by Raft's state machine goroutine once Raft runs

	*reading.Source // what this node has applied
	readings        *reading.Writer
	*adopt.Client   // what it takes from outside
	adopter         *adopt.Adopter

	mu      sync.Mutex
	failure error // why the node stopped; set once

	stopped   chan struct{} // closed with failure
	done      chan struct{} // closed by Close
	closeOnce sync.Once
	closeErr  error
	waiting   sync.WaitGroup // goroutines that wait for Raft; begun under entry only
	entry     sync.RWMutex   // guards entering; held for writing by Close alone
	entering  bool           // Raft may be asked for something; false from the begin of Close on

	running     atomic.Pointer[raft.Raft] // raft, for its own goroutines, which run before Open is done
	changing    chan struct{}             // held while the members are changed
	cutting     chan struct{}             // held while a large command is proposed in pieces
	settled     atomic.Bool               // leading, and all entries of earlier leaders are applied; see Run
	slots       chan struct{}             // one for each write that Raft has not answered
	caughtUp    atomic.Bool               // see CaughtUp
	settledTerm atomic.Uint64             // in which an entry of the own term was applied while leading; see position
	queueing    atomic.Int64              // writes that wait for a slot
	gathering   gathering
	calls       calls.Table                     // that this node answers
	link        calls.Link                      // to the other nodes; nil: there is none
	flight      atomic.Pointer[autopilot.State] // what autopilot found out; nil: this node does not lead
	agreement   *agreement.Agreement
	sending     sending
	dir         *datadir.Dir
	peers       *peers.Node // the other nodes, and whether this one takes part
	numbers     numbers
	company     company
	maker       *generations.Maker

	logs       LogStore // as opened
	installing installing
	synced     atomic.Int64 // Unix time in ns at which the state was last made durable for Raft to cut its log; 0: not yet

	canary   *disk.Canary
	reserved atomic.Int64 // bytes of the reserve
	auditor  *audit.Auditor
	inDoubt  atomic.Bool // the clock, as it was logged
	clocks   *clocks.Clocks
	settler  *recovery.Settler
	exiting  sync.Once
	down     atomic.Bool // Raft has stopped for good
}

// maxInFlight bounds the writes that wait for Raft. It stays far below TrailingLogs: a deposed leader with more
// uncommitted entries than that could not be brought up to date again.
const maxInFlight = 256

// Open opens the node's data directory, or makes it, and starts Raft. The node takes part in the cluster from then
// on; Run does what falls to a leader. Errors wrap ErrWrongDir where the directory is another one's.
func Open(cfg Config) (*Registry, error) {
	cfg, err := cfg.filled()
	if err := errors.Join(err, cfg.checkTraffic()); err != nil {
		return nil, err
	}
	r := newRegistry(cfg)
	r.entering = true
	r.link = cfg.Link
	r.answerCalls()
	if err := r.open(); err != nil {
		r.closeAll()
		return nil, fmt.Errorf("opening the registry of %s: %w", cfg.Own, stopIfBad(err))
	}
	return r, nil
}

// newRegistry returns a registry that has nothing open.
func newRegistry(cfg Config) *Registry {
	r := &Registry{
		cfg:       cfg,
		stopped:   make(chan struct{}),
		done:      make(chan struct{}),
		slots:     make(chan struct{}, maxInFlight),
		changing:  make(chan struct{}, 1),
		gathering: gathering{limit: maxQueued, lanes: map[string]*lane{}},
		cutting:   make(chan struct{}, 1),
	}
	r.Source, r.readings = reading.New(cfg.Own, func(applied *registry.View) (own, published *registry.View) { return r.agreement.Show(applied) })
	r.agreement = r.newAgreement()
	r.Client = adopt.NewClient(cfg.Own, r.cfg.now, r.Source, r.hand)
	r.settler = recovery.New(recovery.Config{
		Source: r.Source, Witnesses: cfg.Witnesses, Now: r.cfg.now, Patience: r.patience(), Logger: cfg.Logger, Propose: r.lone,
	})
	r.adopter = r.newAdopter()
	r.clocks = r.newClocks()
	r.maker = r.newMaker()
	return r
}

func (r *Registry) open() error {
	disk := r.cfg.disk()
	dir, err := datadir.Claim(disk, r.cfg.Dir, r.cfg.identity())
	if err != nil {
		return err
	}
	if parted := dir.Identity().Parted; parted != "" {
		return partedError(parted)
	}
	r.dir = dir
	r.peers = r.openPeers(nil)
	if err := r.openState(disk); err != nil {
		return err
	}
	logs, err := r.openLogs()
	if err != nil {
		return err
	}
	r.logs = logs
	if err := r.keepFolders(disk); err != nil {
		return err
	}
	exists, err := r.compareLog(logs)
	if err != nil {
		return err
	}
	if err := r.loadMachine(); err != nil {
		return err
	}
	r.publish()
	if err := r.startRaft(r.guarded(logs), exists); err != nil {
		return err
	}
	if err := r.peers.FollowConfiguration(); err != nil {
		return err
	}
	r.watchPeers()
	r.watchDisk(disk)
	r.watchState(disk)
	ctx := r.lifetime()
	r.waiting.Go(func() { r.agreement.Run(ctx) })
	r.waiting.Go(func() {
		if err := r.maker.Run(ctx, r.store); err != nil {
			_ = r.bad(err)
			r.fail(err)
		}
	})
	return nil
}

func (r *Registry) openState(disk vfs.FS) error {
	s, err := store.Open(store.Config{
		FS: disk, Dir: disk.PathJoin(r.cfg.Dir, "state"), Cluster: clusterID(&r.cfg), Logger: r.cfg.Logger, Cache: r.cfg.Cache, Fatal: r.diskFailed,
		Background: r.backgroundFailed, Damaged: r.damaged,
	})
	if err != nil {
		return fmt.Errorf("%w (is another process using the directory?)", err)
	}
	r.store = s
	r.closers = append(r.closers, s.Close, r.installing.close, func() error { r.sending.close(); return nil })
	return nil
}

func (r *Registry) openLogs() (LogStore, error) {
	if r.cfg.Logs != nil {
		return r.cfg.Logs, nil
	}
	dir := filepath.Join(r.cfg.Dir, "raft")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the directory of the Raft log: %w", err)
	}
	logs, err := raftlog.Open(logFile(r.cfg.Dir))
	if err != nil {
		return nil, fmt.Errorf("opening the Raft log: %w", err)
	}
	r.closers = append(r.closers, logs.Close)
	return logs, nil
}

// keepFolders makes the files that the Raft log and the snapshots created last: bbolt syncs what is in its file, not the
// folder that names it, and a log without a name is gone.
func (r *Registry) keepFolders(disk vfs.FS) error {
	if r.cfg.Logs != nil || r.cfg.FS != nil {
		return nil
	}
	if err := store.SyncDir(disk, filepath.Join(r.cfg.Dir, "raft")); err != nil {
		return err
	}
	return store.SyncDir(disk, r.cfg.Dir)
}

// logFile returns the path of the Raft log in a data directory.
func logFile(dir string) string { return filepath.Join(dir, "raft", "log.db") }

func (r *Registry) loadMachine() error {
	v, err := r.store.View()
	if err != nil {
		return err
	}
	defer v.Close()
	if r.machine, err = state.Load(r.cfg.Own, v); err != nil {
		return err
	}
	r.machine.Judge(r.cfg.Judge)
	return nil
}

// startRaft bootstraps a directory that has never had a Raft state, and starts the node.
func (r *Registry) startRaft(logs LogStore, exists bool) error {
	traffic := r.cfg.Transport
	if traffic == nil {
		var err error
		if traffic, r.hangUp, err = r.listen(); err != nil {
			return err
		}
		if c, ok := traffic.(io.Closer); ok {
			r.closers = append(r.closers, c.Close)
		}
	}
	rc := r.cfg.raft()
	if r.cfg.Bootstrap {
		if err := r.found(rc, r.dir.Identity().Begun, logs, snapshots{r}, traffic); err != nil {
			return err
		}
		exists = true
	}
	if exists {
		if err := r.dir.Change(func(id *datadir.Identity) { id.Begun = true }); err != nil {
			return err
		}
	}
	node, err := raft.NewRaft(rc, fsm{r}, logs, logs, snapshots{r}, traffic)
	if err != nil {
		return fmt.Errorf("starting Raft: %w", err)
	}
	r.raft = node
	r.running.Store(node)
	return nil
}

func (r *Registry) members() raft.Configuration {
	var c raft.Configuration
	for _, m := range r.cfg.Members {
		if m.Joined {
			continue
		}
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)})
	}
	return c
}

// lifetime returns a context that ends when the registry is closed or the node stops.
func (r *Registry) lifetime() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	r.waiting.Go(func() {
		defer cancel()
		select {
		case <-r.done:
		case <-r.stopped:
		}
	})
	return ctx
}

// Close hands leadership over where this node leads, leaves the cluster's traffic and closes the directory. It
// takes no longer than a few election timeouts. Open readings stay good until they are closed. A second call
// waits for the first and returns the same.
func (r *Registry) Close() error {
	r.closeOnce.Do(func() {
		close(r.done)
		r.readings.End(ErrClosed)
		r.settleAsked()
		r.handOver()
		r.closeErr = r.closeAll()
	})
	return r.closeErr
}

// settleAsked lets nothing more be asked of Raft and waits until it has answered what was. That comes before Raft is
// shut down: what then still lies in its queues would never be answered. A running Raft answers everything, at the
// latest when it has lost its quorum and steps down; the wait is bounded for one whose state machine stands still.
func (r *Registry) settleAsked() {
	r.entry.Lock()
	r.entering = false
	r.entry.Unlock()
	answered := make(chan struct{})
	go func() {
		r.waiting.Wait()
		close(answered)
	}()
	t := time.NewTimer(r.patience())
	defer t.Stop()
	select {
	case <-answered:
	case <-t.C:
		r.cfg.Logger.Warn("Raft has not answered all that it was asked before it is stopped")
	case <-r.stopped:
	}
}

// handOver makes another node leader, so that the cluster does not wait for an election.
func (r *Registry) handOver() {
	if r.raft == nil || r.raft.State() != raft.Leader || len(r.raft.GetConfiguration().Configuration().Servers) < 2 {
		return
	}
	if err := r.raft.LeadershipTransfer().Error(); err != nil {
		r.cfg.Logger.Info("leadership was not handed over", "error", err)
	}
}

// closeAll stops in the order Raft, readings, files: nothing applies to a closed database.
func (r *Registry) closeAll() error {
	var errs []error
	var down raft.Future
	if r.raft != nil {
		down = r.raft.Shutdown()
	}
	if r.hangUp != nil {
		r.hangUp() // else Raft waits for what is under way: for its whole timeout where the other node stops, too
	}
	if down != nil {
		errs = append(errs, down.Error())
	}
	r.down.Store(true)
	errs = append(errs, r.readings.Close())
	for i := len(r.closers) - 1; i >= 0; i-- {
		errs = append(errs, r.closers[i]())
	}
	return errors.Join(errs...)
}
