package replica

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// remedyDiverged tells the operator what to do about a node whose state differs from that of the
// others.
const remedyDiverged = "install the version of hutong that the other nodes run, then copy their state with `hutong cluster resync` (docs/operate/nodes.md, \"When nodes disagree\")"

// A Replica is one node's copy of the registry, with the Raft that keeps it current. Call New, Open,
// Start and Close in this order from one goroutine. The other methods are safe for concurrent use.
type Replica struct {
	cfg        Config
	supervisor *Supervisor
	calls      *transport.Endpoint
	source     *state.Source
	publisher  *state.Publisher
	agreement  *Agreement

	// Set by Open.
	dir       *datadir.Dir
	store     *store.Store
	log       *Log
	snapshots *Snapshots
	fsm       *FSM

	running   atomic.Pointer[raft.Raft] // set by Start
	slots     chan struct{}             // one element for each write in flight
	queued    atomic.Int64              // writes that wait for a slot
	readyTerm atomic.Uint64             // the last term in which this node, as leader, applied an entry of that term

	// For VerifyLeader.
	verifications atomic.Uint64 // its calls so far
	accepted      sync.Map      // member id → heartbeatStamp

	// For delayingTransport.
	absent       sync.Map      // has the ids of the members whose last heartbeat failed
	transferTerm atomic.Uint64 // the last term in which a leadership transfer began
}

// New returns a replica with nothing open. cfg must be filled.
func New(cfg Config) *Replica {
	r := &Replica{cfg: cfg, calls: transport.NewEndpoint(cfg.Calls, cfg.Link), slots: make(chan struct{}, MaxInFlight)}
	r.supervisor = newSupervisor(r)
	r.agreement = newAgreement(r)
	r.source, r.publisher = state.NewSource(cfg.Own, r.agreement.show)
	return r
}

// stopDiverged stops the node and marks its data directory, so that it cannot restart before a resync.
func (r *Replica) stopDiverged(why string) {
	if err := r.dir.UpdateIdentity(func(id *datadir.Identity) { id.Diverged = why }); err != nil {
		r.supervisor.DiskFailed(err)
	}

	r.supervisor.fail(divergedError(why))
}

func divergedError(why string) error {
	return &StopError{Code: ExitDiverged, Err: errors.New(why), Remedy: remedyDiverged}
}

// Claim opens or creates the data directory of a node that is about to run. It returns a StopError
// if the node has diverged.
func Claim(cfg Config) (*datadir.Dir, error) {
	dir, err := datadir.Claim(cfg.Disk(), cfg.Dir, cfg.Identity())
	if err == nil && dir.Identity().Diverged != "" {
		return nil, divergedError(dir.Identity().Diverged)
	}

	return dir, err
}

// Open opens the state and the Raft log in dir. The caller must call Close even after an error.
func (r *Replica) Open(dir *datadir.Dir) (err error) {
	r.dir = dir
	if err := r.openStore(); err != nil { // it locks the directory
		return err
	}

	var logErr error
	var opening sync.WaitGroup
	opening.Go(func() { r.log, logErr = OpenLog(r.cfg) })
	err = r.fsm.load()
	opening.Wait()
	if err != nil {
		return err
	}

	return logErr
}

// OpenState opens only the state, for callers that pass entries to the FSM themselves.
func (r *Replica) OpenState() error {
	if err := r.openStore(); err != nil {
		return err
	}

	return r.fsm.load()
}

func (r *Replica) openStore() (err error) {
	c := r.cfg.Store()
	c.Fatal = r.supervisor.DiskFailed
	c.Damaged = func(err error) { go r.supervisor.DiskFailed(err) }

	// Pebble retries flushes and compactions; on a full disk that would exhaust the memory
	c.Background = func(err error) {
		if disk.IsFull(err) {
			go r.supervisor.DiskFailed(err)
		}
	}

	if r.store, err = store.Open(c); cryptfs.IsMismatch(err) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w (is another process using the directory?)", err)
	}

	r.snapshots = &Snapshots{store: r.store, supervisor: r.supervisor, log: r.cfg.Logger, clock: r.cfg.Clock}
	r.fsm = &FSM{core: r}
	return nil
}

// CheckLog verifies that the Raft log continues the state, and removes entries that are obsolete.
// It must precede Start.
func (r *Replica) CheckLog() error {
	return r.log.check(r.store, r.dir.Identity().Begun, r.guardedLog())
}

func (r *Replica) guardedLog() *guardedLog {
	return &guardedLog{
		LogStore: r.log,
		failed:   r.supervisor.logFailed,
		durable:  r.store.Durable,
		pins:     &r.snapshots.pins,
	}
}

// Start bootstraps the cluster if the configuration asks for it and the directory is new, and
// starts Raft.
func (r *Replica) Start(traffic raft.Transport) error {
	full, ok := traffic.(fullTransport)
	if !ok {
		return fmt.Errorf("starting Raft: %T lacks RequestPreVote or Close", traffic)
	}

	log := r.guardedLog()
	if r.cfg.Bootstrap {
		if err := bootstrap(r.cfg, r.dir.Identity().Begun, log, r.snapshots, traffic); err != nil {
			return err
		}
	}

	term, err := number(log, keyCurrentTerm)
	if err == nil && term > 0 {
		err = r.dir.UpdateIdentity(func(id *datadir.Identity) { id.Begun = true })
	}

	if err != nil {
		return err
	}

	r.fsm.retention = &retention{log: log, limit: r.cfg.LogBytes, sync: r.snapshots.sync}
	full = stampingTransport{full, r}
	running, err := raft.NewRaft(r.cfg.Raft(), r.fsm, log, log, r.snapshots, delayingTransport{
		boundedTransport{serialTransport{full}},
		r,
	})
	if err != nil {
		return fmt.Errorf("starting Raft: %w", err)
	}

	r.running.Store(running)
	return nil
}

// Close stops Raft, the read transactions and the files in this order, so that nothing is applied
// to a closed database. If disconnect is not nil, it is called while Raft shuts down and must close
// the connections: Raft would otherwise wait for pending RPCs to time out.
func (r *Replica) Close(disconnect func()) (err error) {
	var down raft.Future
	if running := r.Raft(); running != nil {
		down = running.Shutdown()
	}

	if disconnect != nil {
		disconnect()
	}

	if down != nil {
		err = down.Error()
	}

	r.supervisor.disarm()
	err = errors.Join(err, r.publisher.Close())
	if r.log != nil {
		err = errors.Join(err, r.log.Close())
	}

	if r.store != nil {
		r.snapshots.replace(nil)
		err = errors.Join(err, r.store.Close())
	}

	return err
}

// Outdated returns a NotReady refusal if the national list requires a newer format version than
// this program reads. Such a node applies that list, which all versions read alike, and nothing
// after it. It keeps the log and votes, and applies the rest after an upgrade.
func Outdated(v *registry.View) error {
	if version := v.UnsupportedFormatVersion(); version != 0 {
		return trust.Refuse(
			trust.NotReady,
			"national list %d requires format version %d, which this node does not read: install the version of hutong that the other provinces run",
			v.National.Sequence,
			version,
		)
	}

	return nil
}

// Announce wakes the goroutines that wait on Source.Changed.
func (r *Replica) Announce() { r.publisher.Announce() }

// Supervisor returns the node's supervisor.
func (r *Replica) Supervisor() *Supervisor { return r.supervisor }

// Calls returns the endpoint for calls to and from other members.
func (r *Replica) Calls() *transport.Endpoint { return r.calls }

// Source returns the read transactions of the applied state.
func (r *Replica) Source() *state.Source { return r.source }

// Agreement returns the comparison of this state with those of the other members. The caller runs it.
func (r *Replica) Agreement() *Agreement { return r.agreement }

// Store returns the database of the state.
func (r *Replica) Store() *store.Store { return r.store }

// Log returns the Raft log.
func (r *Replica) Log() *Log { return r.log }

// Snapshots returns Raft's snapshot store.
func (r *Replica) Snapshots() *Snapshots { return r.snapshots }

// FSM returns Raft's state machine.
func (r *Replica) FSM() *FSM { return r.fsm }

// CaughtUp records that this node has reached the cluster's commit index; see state.Publisher.CaughtUp.
func (r *Replica) CaughtUp() { r.publisher.CaughtUp() }
