package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Registry is the verified state of a mirror. It is safe for concurrent use.
type Registry struct {
	*state.Source // reads the durable state

	cfg      Config
	readings *state.Publisher
	verifier *accept.Verifier

	running context.Context // ends with state.ErrClosed, or with the reason why the registry stopped
	end     context.CancelCauseFunc
	close   func() error

	store atomic.Pointer[store.Store] // replaced only under mu
	full  atomic.Bool                 // the last write found too little room

	mu      sync.Mutex // held while a command is applied; readers never wait for it
	access  access
	machine *state.Machine
}

// An access is the way in which the database is open.
type access uint8

const (
	readOnly  access = iota // by Read
	awaitRoom               // for reading, because the disk was full at the start
	writable
)

// Open opens or creates the registry in cfg.Dir. On a full disk it opens an existing one for
// reading, until a write finds room. The error wraps datadir.ErrWrong for the folder of a node, or
// one with data of another pin. It is a *consensus.StopError for damaged or newer data.
func Open(cfg Config) (*Registry, error) {
	if cfg.Dir == "" || cfg.Pin.IsZero() {
		return nil, errors.New(
			"opening the mirror's registry: the folder or the digest of the first national list is missing",
		)
	}

	r := assemble(cfg)
	r.mu.Lock()
	err := r.open()
	r.mu.Unlock()
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("opening the mirror's registry: %w", withRemedy(err))
	}

	return r, nil
}

// Read opens the registry in a mirror's folder as it is now, also while the mirror runs. It needs
// only permission to read, and any number of processes may call it. It verifies no signature again,
// so the caller must trust whoever can write to the folder. It ignores cfg.Dir, and accepts any pin
// if cfg.Pin is zero. Errors are those of Open; one wraps fs.ErrNotExist if dir has no registry.
// The result never changes, and its writes return ErrReadOnly.
func Read(dir string, cfg Config) (*Registry, error) {
	cfg.Dir = dir
	r := assemble(cfg)
	if err := r.read(); err != nil {
		r.Close()
		return nil, fmt.Errorf("reading the mirror's folder %s: %w", dir, withRemedy(err))
	}

	return r, nil
}

// assemble connects the parts. It opens nothing.
func assemble(cfg Config) *Registry {
	cfg.fill()
	r := &Registry{cfg: cfg}
	r.running, r.end = context.WithCancelCause(context.Background())
	r.Source, r.readings = state.NewSource("", r.show)
	r.readings.CaughtUp() // no log has entries that the state lacks
	r.verifier = accept.New(accept.Config{Pin: cfg.Pin, Now: cfg.now, Source: r.Source, Proposer: proposer{r}})
	r.close = sync.OnceValue(r.shutDown)
	return r
}

func (r *Registry) read() error {
	if err := r.cfg.checkNoNode(); err != nil {
		return err
	}

	want := r.cfg.identity()
	if want.Pin.IsZero() {
		have, err := datadir.ReadIdentity(r.cfg.FS, r.cfg.path())
		if err != nil {
			return err
		}

		want.Pin = have.Pin
	}

	if _, err := datadir.Load(r.cfg.FS, r.cfg.path(), want); err != nil {
		return err
	}

	return r.load(store.OpenReadOnly(r.cfg.store()))
}

func (r *Registry) open() error {
	if err := r.cfg.checkNoNode(); err != nil {
		return err
	}

	if _, err := datadir.Claim(r.cfg.FS, r.cfg.path(), r.cfg.identity()); err != nil {
		if errors.Is(err, datadir.ErrWrongDir) && r.correctPin() {
			return nil
		}

		return err
	}

	if free := r.free(); free < mostRoom { // opening for writes may need much of it
		r.access = awaitRoom
		c := r.cfg.store()
		c.Damaged = r.diskFailedLater
		if err := r.load(store.OpenReadOnly(c)); err == nil && r.checkRoom() != nil {
			return nil
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	return r.openWritable()
}

// correctPin opens a registry that was made with another pin and has accepted nothing, as after a
// mistyped digest, and gives it the new pin. It reports whether it has done so.
func (r *Registry) correctPin() bool {
	have, err := datadir.ReadIdentity(r.cfg.FS, r.cfg.path())
	if err != nil {
		return false
	}

	old := r.cfg.identity()
	old.Pin = have.Pin
	dir, err := datadir.Load(r.cfg.FS, r.cfg.path(), old)
	// the database's lock excludes a running mirror
	if err != nil || r.openWritable() != nil || r.machine.View().National != nil {
		return false
	}

	return dir.UpdateIdentity(func(id *datadir.Identity) { id.Pin = r.cfg.Pin }) == nil
}

// openWritable opens the database for writes. The caller holds mu.
func (r *Registry) openWritable() error {
	c := r.cfg.store()
	c.Fatal = r.diskFailed
	c.Damaged = r.diskFailedLater

	// Pebble retries flushes and compactions; on a full disk that would exhaust the memory
	c.Background = func(err error) {
		if disk.IsFull(err) {
			r.diskFailedLater(err)
		}
	}

	if err := r.load(store.Open(c)); err != nil {
		return err
	}

	r.access = writable
	return nil
}

// load takes the result of opening a database. It replaces the previous database and publishes the
// state.
func (r *Registry) load(s *store.Store, err error) error {
	if err != nil {
		return err
	}

	if old := r.store.Swap(s); old != nil {
		defer old.Close() // read-only; open read transactions keep it
	}

	v, err := s.View()
	if err != nil {
		return err
	}
	defer v.Close()

	if r.machine, err = state.Load("", v); err != nil {
		return err
	}

	return r.publish()
}

// publish makes the machine's state the newest read transaction.
func (r *Registry) publish() error {
	v, err := r.store.Load().View()
	if err != nil {
		return err
	}

	view := r.machine.View()
	view.MaxFormatVersion = r.cfg.Reads
	view.LatestCommandTime = min(view.LatestCommandTime, newestHead(view))
	if err := r.readings.Publish(view, v); err != nil {
		r.cfg.Logger.Error("an old view of the state was not closed", "error", err)
	}

	return nil
}

// show hides the state once the registry has stopped.
func (r *Registry) show(v *registry.View) (own, published *registry.View) {
	if r.running.Err() != nil {
		v = registry.NewView(registry.View{})
	}

	return v, v
}

// newestHead returns the latest time that a province has signed. The state's own time comes from
// this machine's clock, which no other node checks. If that clock once ran ahead, the time would
// make every later verdict indeterminate.
func newestHead(v *registry.View) (newest trust.Time) {
	for _, p := range v.Provinces {
		if p.Head != nil {
			newest = max(newest, p.Head.Issued)
		}
	}

	return newest
}

// Close waits for a write in progress and closes the database. Open read transactions stay valid
// until they are closed. Further calls return the result of the first.
func (r *Registry) Close() error { return r.close() }

func (r *Registry) shutDown() error {
	r.end(state.ErrClosed)
	r.readings.End(state.ErrClosed)
	r.mu.Lock() // no write starts after this
	s := r.store.Load()
	r.mu.Unlock()
	err := r.readings.Close()
	if s != nil {
		err = errors.Join(err, s.Close())
	}

	return err
}
