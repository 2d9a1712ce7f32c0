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
	*state.ViewSource // reads the durable state

	cfg       Config
	publisher *state.Publisher
	verifier  *accept.Verifier

	runningCtx context.Context // canceled with state.ErrClosed, or with the reason why the registry stopped
	cancel     context.CancelCauseFunc
	closeOnce  func() error

	store      atomic.Pointer[store.Store] // replaced only under mu
	isDiskFull atomic.Bool                 // the last write found too little free space

	mu      sync.Mutex // held while a command is applied; readers never wait for it
	mode    accessMode
	dataDir *datadir.Dir // nil in modeReadOnly
	machine *state.Machine
}

// An accessMode says how the database has been opened.
type accessMode uint8

const (
	modeReadOnly      accessMode = iota // opened by OpenReadOnly
	modeAwaitingSpace                   // read-only for now, because the disk was full at startup
	modeWritable
)

// Open opens or creates the registry in cfg.Dir. If the disk is full, it opens an existing registry
// for reading until a write finds enough space. The error wraps datadir.ErrWrongDir if the folder
// belongs to a node or holds data for a different pin. It is a *consensus.StopError if the data is
// corrupt or from a newer release.
func Open(cfg Config) (*Registry, error) {
	if cfg.Dir == "" || cfg.Pin.IsZero() {
		return nil, errors.New("opening the mirror's registry: the folder or the digest of the first national list is missing")
	}

	r := newRegistry(cfg)
	r.mu.Lock()
	err := r.open()
	r.mu.Unlock()
	if err != nil {
		_ = r.Close()
		return nil, fmt.Errorf("opening the mirror's registry: %w", withMirrorRemedy(err))
	}

	return r, nil
}

// OpenReadOnly opens the current state of the registry in a mirror's folder, even while the mirror
// is running. It needs only read permission, and any number of processes may call it. It does not
// verify signatures again, so the caller must trust whoever can write to the folder. It ignores
// cfg.Dir, and accepts any pin if cfg.Pin is zero. It returns the same errors as Open, and an error
// that wraps fs.ErrNotExist if dir has no registry. The returned registry never changes, and its
// writes return ErrReadOnly.
func OpenReadOnly(dir string, cfg Config) (*Registry, error) {
	cfg.Dir = dir
	r := newRegistry(cfg)
	if err := r.openReadOnly(); err != nil {
		_ = r.Close()
		return nil, fmt.Errorf("reading the mirror's folder %s: %w", dir, withMirrorRemedy(err))
	}

	return r, nil
}

// newRegistry connects the parts. It opens nothing.
func newRegistry(cfg Config) *Registry {
	cfg.setDefaults()
	r := &Registry{cfg: cfg}
	r.runningCtx, r.cancel = context.WithCancelCause(context.Background())
	r.ViewSource, r.publisher = state.NewSource("", r.deriveViews)
	r.publisher.MarkCaughtUp() // there is no log that could be ahead of the state
	r.verifier = accept.New(accept.Config{
		Pin:               cfg.Pin,
		Now:               cfg.now,
		Source:            r.ViewSource,
		Proposer:          directProposer{r},
		RaiseToListBlocks: r.raiseToListBlocks,
	})
	r.closeOnce = sync.OnceValue(r.shutDown)
	return r
}

func (r *Registry) openReadOnly() error {
	if err := r.cfg.checkNotNodeDir(); err != nil {
		return err
	}

	wantIdentity := r.cfg.identity()
	if wantIdentity.Pin.IsZero() {
		identity, err := datadir.ReadIdentity(r.cfg.FS, r.cfg.dataDir())
		if err != nil {
			return err
		}

		wantIdentity.Pin = identity.Pin
	}

	if _, err := datadir.Load(r.cfg.FS, r.cfg.dataDir(), wantIdentity); err != nil {
		return err
	}

	return r.adoptStore(store.OpenReadOnly(r.cfg.storeConfig()))
}

func (r *Registry) open() error {
	if err := r.cfg.checkNotNodeDir(); err != nil {
		return err
	}

	var err error
	if r.dataDir, err = datadir.Claim(r.cfg.FS, r.cfg.dataDir(), r.cfg.identity()); err != nil {
		if errors.Is(err, datadir.ErrWrongDir) && r.tryOpenWithNewPin() {
			return nil
		}

		return err
	}

	if free := r.freeBytes(); free < maxHeadroomBytes { // opening for writes may need much of that space
		r.mode = modeAwaitingSpace
		storeCfg := r.cfg.storeConfig()
		storeCfg.OnCorruption = r.exitOnDiskFailureAsync
		switch err := r.adoptStore(store.OpenReadOnly(storeCfg)); {
		case errors.Is(err, fs.ErrNotExist): // there is no database to read yet
		case err != nil:
			return err
		case r.checkFreeSpace() != nil:
			return nil // serve the stored state until there is space
		}
	}

	return r.openWritable()
}

// tryOpenWithNewPin opens a registry that was created with a different pin and has not accepted
// anything yet, for example because the digest was mistyped, and gives it the new pin. It reports
// whether it did so.
func (r *Registry) tryOpenWithNewPin() bool {
	storedIdentity, err := datadir.ReadIdentity(r.cfg.FS, r.cfg.dataDir())
	if err != nil {
		return false
	}

	oldIdentity := r.cfg.identity()
	oldIdentity.Pin = storedIdentity.Pin
	if r.dataDir, err = datadir.Load(r.cfg.FS, r.cfg.dataDir(), oldIdentity); err != nil {
		return false
	}

	// The database's lock ensures that no mirror is running.
	if err := r.openWritable(); err != nil {
		return false
	}

	if r.machine.View().National != nil {
		return false // the old pin has been used
	}

	return r.dataDir.UpdateIdentity(func(id *datadir.Identity) { id.Pin = r.cfg.Pin }) == nil
}

// openWritable opens the database for writes. The caller holds mu.
func (r *Registry) openWritable() error {
	storeCfg := r.cfg.storeConfig()
	storeCfg.OnFatal = r.exitOnDiskFailure
	storeCfg.OnCorruption = r.exitOnDiskFailureAsync

	// Pebble retries flushes and compactions, which on a full disk would exhaust the memory.
	storeCfg.OnBackgroundError = func(err error) {
		if disk.IsFull(err) {
			r.exitOnDiskFailureAsync(err)
		}
	}

	if err := r.adoptStore(store.Open(storeCfg)); err != nil {
		return err
	}

	r.mode = modeWritable
	return nil
}

// adoptStore takes the result of opening a database. It replaces the previous database and
// publishes the state.
func (r *Registry) adoptStore(s *store.Store, err error) error {
	if err != nil {
		return err
	}

	if old := r.store.Swap(s); old != nil {
		defer old.Close() // it is read-only, and open read transactions keep it alive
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
	db, err := r.store.Load().View()
	if err != nil {
		return err
	}

	view := r.machine.View()
	view.MaxFormatVersion = r.cfg.MaxFormatVersion
	view.LatestCommandTime = min(view.LatestCommandTime, newestHeadTime(view))
	if err := r.publisher.Publish(view, db); err != nil {
		r.cfg.Logger.Error("cannot close an old view of the state", "error", err)
	}

	return nil
}

// deriveViews hides the state once the registry has stopped.
func (r *Registry) deriveViews(v *registry.View) (localView, publishedView *registry.View) {
	if r.runningCtx.Err() != nil {
		v = registry.NewView(registry.View{})
	}

	return v, v
}

// newestHeadTime returns the latest time that a province has signed. The state's own time comes
// from this machine's clock, which no other node checks. If that clock once ran ahead, the time
// would make every later verdict indeterminate.
func newestHeadTime(v *registry.View) (issuedAt trust.Time) {
	for _, p := range v.Provinces {
		if p.Head != nil {
			issuedAt = max(issuedAt, p.Head.Issued)
		}
	}

	return issuedAt
}

// Close waits for a write in progress and closes the database. Open read transactions stay valid
// until they are closed. Subsequent calls return the result of the first.
func (r *Registry) Close() error { return r.closeOnce() }

func (r *Registry) shutDown() error {
	r.cancel(state.ErrClosed)
	r.publisher.Stop(state.ErrClosed)
	r.verifier.Close()
	r.mu.Lock() // no write starts after this
	s := r.store.Load()
	r.mu.Unlock()
	err := r.publisher.Close()
	if s != nil {
		err = errors.Join(err, s.Close())
	}

	return err
}
