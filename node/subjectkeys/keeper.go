// Package subjectkeys manages a node's subject keys. The own province's keys are configured. Other keys that trust lists name are
// fetched from admitted peers.
//
// Each key is checked against its SM3 and stored encrypted, readable only by its owner. Keys never appear in logs, metrics, errors or
// the registry, so snapshots and backups contain none. A node fetches lost keys again. See docs/decisions/0005-subject-keys.md.
package subjectkeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	backoff       = 30 * time.Second // after a failed fetch
	maxConcurrent = 4                // fetches
	extension     = ".pem"           // follows the key's SM3 in a file name
)

// Registry provides the cluster's state.
type Registry interface {
	View() *registry.View     // the newest applied view; never nil
	Changed() <-chan struct{} // closed at the next change of View
}

// A Source fetches a province's subject key from another node by its SM3.
type Source interface {
	SubjectKey(ctx context.Context, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error)
}

// Config configures a Keeper.
type Config struct {
	Dir        string                  // for fetched keys; created if absent, mode 0700
	Passphrase []byte                  // encrypts the stored keys
	Own        []*statuslog.SubjectKey // the configured keys
	Registry   Registry
	Logger     *slog.Logger
}

// A Keeper holds subject keys. Its methods are safe for concurrent use.
type Keeper struct {
	cfg Config
	own map[trust.Digest]bool

	mu   sync.RWMutex
	held map[trust.Digest]*statuslog.SubjectKey

	tried map[trust.Digest]time.Time // owned by Run
}

// Open loads previously fetched keys. It removes unreadable ones, which Run fetches again.
func Open(cfg Config) (*Keeper, error) {
	k := &Keeper{cfg: cfg, own: map[trust.Digest]bool{}, held: map[trust.Digest]*statuslog.SubjectKey{}, tried: map[trust.Digest]time.Time{}}
	for _, key := range cfg.Own {
		k.held[key.Digest()], k.own[key.Digest()] = key, true
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("opening the subject keys: %w", err)
	}
	entries, err := os.ReadDir(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("opening the subject keys: %w", err)
	}
	for _, e := range entries {
		name, isKey := strings.CutSuffix(e.Name(), extension)
		digest, err := trust.ParseDigest(name)
		if !isKey || err != nil {
			continue
		}
		key, err := keyfile.LoadSubjectKey(filepath.Join(cfg.Dir, e.Name()), cfg.Passphrase)
		if err == nil && key.Digest() != digest {
			err = errors.New("the key does not match the file name")
		}
		if err != nil {
			cfg.Logger.Warn("a stored subject key cannot be read and is fetched again", "file", e.Name(), "error", err)
			if err := k.remove(digest); err != nil {
				return nil, fmt.Errorf("opening the subject keys: %w", err)
			}
			continue
		}
		k.held[digest] = key
	}
	return k, nil
}

// SubjectKey returns the key with the given SM3, or nil.
func (k *Keeper) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.held[digest]
}

// Missing returns the number of listed keys that this node lacks.
func (k *Keeper) Missing() int {
	missing := 0
	for digest := range wanted(k.cfg.Registry.View()) {
		if k.SubjectKey(digest) == nil {
			missing++
		}
	}
	return missing
}

// Run fetches missing keys and drops unlisted ones until ctx ends.
func (k *Keeper) Run(ctx context.Context, from Source) error {
	pace := time.NewTicker(backoff / 2)
	defer pace.Stop()
	for {
		changed := k.cfg.Registry.Changed() // before the view is read, so that no change is missed
		view := k.cfg.Registry.View()
		k.forget(view)
		k.fetch(ctx, view, from)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-pace.C:
			continue
		}
		// Limit the rate: views change with every head, but keys rarely do.
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

// wanted maps each listed key to the first province that lists it.
func wanted(view *registry.View) map[trust.Digest]trust.Province {
	named := map[trust.Digest]trust.Province{}
	for _, code := range view.Codes() {
		p := view.Provinces[code]
		if p.List == nil {
			continue
		}
		for _, digest := range p.List.SubjectKeys() {
			if _, known := named[digest]; !known {
				named[digest] = code
			}
		}
	}
	return named
}

// fetch requests each missing key that is not in backoff.
func (k *Keeper) fetch(ctx context.Context, view *registry.View, from Source) {
	now := time.Now()
	slots := make(chan struct{}, maxConcurrent)
	var group sync.WaitGroup
	defer group.Wait()
	for digest, code := range wanted(view) {
		if k.SubjectKey(digest) != nil || now.Sub(k.tried[digest]) < backoff {
			continue
		}
		k.tried[digest] = now
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		group.Go(func() {
			defer func() { <-slots }()
			key, err := from.SubjectKey(ctx, code, digest)
			if err == nil {
				err = k.keep(digest, key)
			}
			if err != nil && ctx.Err() == nil {
				k.cfg.Logger.Debug("a subject key cannot be fetched yet", "province", code, "digest", digest.Short(), "error", err)
			}
		})
	}
}

// keep stores a fetched key. If the write fails, the key stays in memory until the node stops.
func (k *Keeper) keep(digest trust.Digest, key *statuslog.SubjectKey) error {
	if key.Digest() != digest {
		return trust.Refuse(trust.Contradiction, "a subject key does not have the requested SM3")
	}
	k.mu.Lock()
	k.held[digest] = key
	k.mu.Unlock()
	err := keyfile.SaveSubjectKey(k.path(digest), key, k.cfg.Passphrase)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// forget deletes fetched keys that are no longer listed. It does nothing until a national list is adopted.
func (k *Keeper) forget(view *registry.View) {
	if view.National == nil {
		return
	}
	named := wanted(view)
	maps.DeleteFunc(k.tried, func(d trust.Digest, _ time.Time) bool { return named[d] == "" })
	k.mu.Lock()
	var gone []trust.Digest
	for digest := range k.held {
		if named[digest] == "" && !k.own[digest] {
			gone = append(gone, digest)
			delete(k.held, digest)
		}
	}
	k.mu.Unlock()
	for _, digest := range gone {
		if err := k.remove(digest); err != nil {
			k.cfg.Logger.Warn("an unlisted subject key cannot be removed", "digest", digest.Short(), "error", err)
		}
	}
}

func (k *Keeper) path(digest trust.Digest) string {
	return filepath.Join(k.cfg.Dir, digest.String()+extension)
}

func (k *Keeper) remove(digest trust.Digest) error {
	err := os.Remove(k.path(digest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
