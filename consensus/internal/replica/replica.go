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
const remedyDiverged = "install the version of hutong that the other nodes run, then copy their state with `hutong cluster resync` (docs/reference/nodes.md, \"When nodes disagree\")"

// A Replica is one node's copy of the registry, with the Raft that keeps it current. Call New, Open,
// Start and Close in this order from one goroutine. The other methods are safe for concurrent use.
type Replica struct {
	cfg                Config
	supervisor         *Supervisor
	endpoint           *transport.Endpoint
	stateSource        *state.ViewSource
	publisher          *state.Publisher
	divergenceDetector *DivergenceDetector

	// Set by Open.
	dataDir   *datadir.Dir
	store     *store.Store
	log       *Log
	snapshots *SnapshotStore
	fsm       *FSM

	raftNode         atomic.Pointer[raft.Raft] // set by Start
	writeSlots       chan struct{}             // one element for each write in flight
	queuedWriteCount atomic.Int64              // writes that wait for a slot
	// The last term in which this node, as leader, applied an entry of that term.
	readyTerm atomic.Uint64

	// For VerifyLeader.
	verifyLeaderCount  atomic.Uint64 // number of calls so far
	acceptedHeartbeats sync.Map      // member id → heartbeatStamp

	// For errorDelayingTransport.
	absentMembers sync.Map      // the ids of the members whose last heartbeat failed
	transferTerm  atomic.Uint64 // the last term in which a leadership transfer began
}

// New returns a replica that has not opened anything yet. The caller must have called
// cfg.CheckAndSetDefaults.
func New(cfg Config) *Replica {
	r := &Replica{
		cfg:        cfg,
		endpoint:   transport.NewEndpoint(cfg.CallHandlers, cfg.Link),
		writeSlots: make(chan struct{}, MaxWritesInFlight),
	}
	r.supervisor = newSupervisor(r)
	r.divergenceDetector = newDivergenceDetector(r)
	r.stateSource, r.publisher = state.NewSource(cfg.LocalProvince, r.divergenceDetector.deriveViews)
	return r
}

// stopDiverged stops the node and marks its data directory, so that it cannot restart before a resync.
func (r *Replica) stopDiverged(reason string) {
	if err := r.dataDir.UpdateIdentity(func(id *datadir.Identity) { id.Diverged = reason }); err != nil {
		r.supervisor.ExitOnDiskFailure(err)
	}

	r.supervisor.fail(newDivergedError(reason))
}

func newDivergedError(reason string) error {
	return &StopError{Code: ExitDiverged, Err: errors.New(reason), Remedy: remedyDiverged}
}

// ClaimDataDir opens or creates the data directory of a node that is about to run. It returns a
// StopError if the node has diverged.
func ClaimDataDir(cfg Config) (*datadir.Dir, error) {
	dir, err := datadir.Claim(cfg.FileSystem(), cfg.Dir, cfg.Identity())
	if err != nil {
		return dir, err
	}

	if dir.Identity().Diverged != "" {
		return nil, newDivergedError(dir.Identity().Diverged)
	}

	return dir, nil
}

// Open opens the state and the Raft log in dir. The caller must call Close even after an error.
func (r *Replica) Open(dir *datadir.Dir) (err error) {
	r.dataDir = dir
	if err := r.openStore(); err != nil { // this also locks the directory
		return err
	}

	var logErr error
	var wg sync.WaitGroup
	wg.Go(func() { r.log, logErr = OpenLog(r.cfg) })
	err = r.fsm.load()
	wg.Wait()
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
	storeCfg := r.cfg.StoreConfig()
	storeCfg.OnFatal = r.supervisor.ExitOnDiskFailure
	storeCfg.OnCorruption = func(err error) { go r.supervisor.ExitOnDiskFailure(err) }

	// Pebble retries flushes and compactions, which on a full disk would exhaust the memory.
	storeCfg.OnBackgroundError = func(err error) {
		if disk.IsFull(err) {
			go r.supervisor.ExitOnDiskFailure(err)
		}
	}

	if r.store, err = store.Open(storeCfg); cryptfs.IsKeyMismatch(err) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w (is another process using the directory?)", err)
	}

	r.snapshots = &SnapshotStore{store: r.store, supervisor: r.supervisor, log: r.cfg.Logger, clock: r.cfg.Clock}
	r.fsm = &FSM{replica: r}
	return nil
}

// CheckLog verifies that the Raft log continues the state, and removes entries that are obsolete.
// It must precede Start.
func (r *Replica) CheckLog() error {
	return r.log.checkAgainstState(r.store, r.dataDir.Identity().Begun, r.newFailStopLog())
}

func (r *Replica) newFailStopLog() *failStopLog {
	return &failStopLog{
		LogStore:     r.log,
		onFailure:    r.supervisor.exitOnLogFailure,
		durableIndex: r.store.DurableIndex,
		pins:         &r.snapshots.pins,
	}
}

// Start bootstraps the cluster if the configuration asks for it and the directory is new, and
// starts Raft.
func (r *Replica) Start(raftTransport raft.Transport) error {
	baseTransport, ok := raftTransport.(fullTransport)
	if !ok {
		return fmt.Errorf("starting Raft: %T does not implement RequestPreVote or Close", raftTransport)
	}

	log := r.newFailStopLog()
	if r.cfg.Bootstrap {
		if err := bootstrap(r.cfg, r.dataDir.Identity().Begun, log, r.snapshots, raftTransport); err != nil {
			return err
		}
	}

	term, err := readUint64(log, keyCurrentTerm)
	if err != nil {
		return err
	}

	if term > 0 {
		if err := r.dataDir.UpdateIdentity(func(id *datadir.Identity) { id.Begun = true }); err != nil {
			return err
		}
	}

	r.fsm.retention = &logRetention{log: log, maxBytes: r.cfg.MaxLogBytes, syncState: r.snapshots.syncState}
	baseTransport = stampingTransport{baseTransport, r}
	node, err := raft.NewRaft(r.cfg.RaftConfig(), r.fsm, log, log, r.snapshots, errorDelayingTransport{
		commitClampingTransport{serialTransport{baseTransport}},
		r,
	})
	if err != nil {
		return fmt.Errorf("starting Raft: %w", err)
	}

	r.raftNode.Store(node)
	return nil
}

// Close stops Raft, the read transactions and the files in this order, so that nothing is applied
// to a closed database. If disconnect is not nil, it is called while Raft shuts down and must close
// the connections: Raft would otherwise wait for pending RPCs to time out.
func (r *Replica) Close(disconnect func()) (err error) {
	var shutdown raft.Future
	if node := r.Raft(); node != nil {
		shutdown = node.Shutdown()
	}

	if disconnect != nil {
		disconnect()
	}

	if shutdown != nil {
		err = shutdown.Error()
	}

	r.supervisor.disableExit()
	err = errors.Join(err, r.publisher.Close())
	if r.log != nil {
		err = errors.Join(err, r.log.Close())
	}

	if r.store != nil {
		r.snapshots.replacePendingTransfer(nil)
		err = errors.Join(err, r.store.Close())
	}

	return err
}

// CheckFormatSupported returns a NotReady refusal if the national list requires a newer format
// version than this build can read. Such an outdated node applies that list, which all versions
// read in the same way, but nothing after it. The node still stores log entries and votes, and
// applies the remaining entries after an upgrade.
func CheckFormatSupported(v *registry.View) error {
	if version := v.UnsupportedFormatVersion(); version != 0 {
		return trust.Refuse(trust.NotReady,
			"national list %d requires format version %d, which this node cannot read: install the version of hutong that the other provinces run",
			v.National.Sequence, version)
	}

	return nil
}

// NotifyChanged wakes the goroutines that wait on StateSource.Changed.
func (r *Replica) NotifyChanged() { r.publisher.NotifyChanged() }

// Supervisor returns the node's supervisor.
func (r *Replica) Supervisor() *Supervisor { return r.supervisor }

// Endpoint returns the endpoint for calls to and from other members.
func (r *Replica) Endpoint() *transport.Endpoint { return r.endpoint }

// StateSource returns the source of read transactions on the applied state.
func (r *Replica) StateSource() *state.ViewSource { return r.stateSource }

// DivergenceDetector returns the detector that compares this state with those of the other members.
// The caller runs it.
func (r *Replica) DivergenceDetector() *DivergenceDetector { return r.divergenceDetector }

// Store returns the database of the state.
func (r *Replica) Store() *store.Store { return r.store }

// Log returns the Raft log.
func (r *Replica) Log() *Log { return r.log }

// Snapshots returns Raft's snapshot store.
func (r *Replica) Snapshots() *SnapshotStore { return r.snapshots }

// FSM returns Raft's state machine.
func (r *Replica) FSM() *FSM { return r.fsm }

// MarkCaughtUp records that this node has reached the cluster's commit index; see
// state.Publisher.MarkCaughtUp.
func (r *Replica) MarkCaughtUp() { r.publisher.MarkCaughtUp() }
