// Package subjectkeys fetches and stores subject keys. The status log names a credential by a
// digest, its subject. Identifiers can be guessed, so the subject of an identifier is derived with
// a secret key of the issuing province, and a verifier needs that key to look up the status. A
// trust list names the keys by their SM3 digests.
//
// The own province's keys are configured. Those of other provinces are fetched from admitted peers,
// checked against the digest, and stored in encrypted files that only their owner can read. While a
// key is missing, the verdicts that need it are indeterminate.
//
// Keys are kept out of the Raft state, because its snapshots and backups leave the machine. They
// never appear in logs, metrics or errors either. A node that has lost a key fetches it again.
package subjectkeys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	backoff       = 30 * time.Second // after a failed fetch
	maxConcurrent = 4                // fetches for one province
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

// Config configures a Cache.
type Config struct {
	Dir       string                  // for fetched keys; created if absent, mode 0700
	Protector keyfile.Protector       // encrypts the stored keys
	Own       []*statuslog.SubjectKey // the configured keys
	Registry  Registry
	Logger    *slog.Logger
}

// A Cache holds subject keys. Its methods are safe for concurrent use.
type Cache struct {
	cfg Config
	own map[trust.Digest]bool

	files sync.Mutex // serializes keep and forget, so that a forgotten key leaves no file; locked before mu

	mu   sync.RWMutex
	held map[trust.Digest]*statuslog.SubjectKey // nil for an unreadable file
	busy map[trust.Province]bool                // provinces with a running fetchAll

	tried map[listing]time.Time // owned by Run
}

// A listing is a key that a province's trust list names. Several provinces may name the same key.
type listing struct {
	province trust.Province
	digest   trust.Digest
}

// Open loads previously fetched keys. Run fetches unreadable ones again. Until then their files
// stay, because a mistyped passphrase must not cost a mirror without a link its keys.
func Open(cfg Config) (*Cache, error) {
	c := &Cache{
		cfg:   cfg,
		own:   map[trust.Digest]bool{},
		held:  map[trust.Digest]*statuslog.SubjectKey{},
		busy:  map[trust.Province]bool{},
		tried: map[listing]time.Time{},
	}
	for _, key := range cfg.Own {
		c.held[key.Digest()] = key
		c.own[key.Digest()] = true
	}

	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("opening the subject keys: %w", err)
	}

	entries, err := os.ReadDir(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("opening the subject keys: %w", err)
	}

	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, e := range entries {
		name, isKey := strings.CutSuffix(e.Name(), extension)
		if digest, err := trust.ParseDigest(name); isKey && err == nil {
			group.Go(func() error { return c.load(digest) })
		}
	}

	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("opening the subject keys: %w", err)
	}

	return c, nil
}

// load reads a stored key, or notes that its file is unreadable.
func (c *Cache) load(digest trust.Digest) error {
	key, err := loadKey(c.path(digest), digest, c.cfg.Protector)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		return err
	} else if err != nil {
		c.cfg.Logger.Warn("a stored subject key cannot be read and is fetched again",
			"file", filepath.Base(c.path(digest)), "error", err)
		key = nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.held[digest] = cmp.Or(key, c.held[digest]) // an unreadable file must not hide a configured key
	return nil
}

// SubjectKey returns the key with the given SM3, or nil.
func (c *Cache) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.held[digest]
}

// Missing returns the number of listed keys that this node lacks.
func (c *Cache) Missing() int {
	missing := 0
	for digest := range wanted(c.cfg.Registry.View()) {
		if c.SubjectKey(digest) == nil {
			missing++
		}
	}

	return missing
}

// Run fetches missing keys and drops unlisted ones until ctx ends. Provinces are fetched
// independently, so a slow one delays only its own keys.
func (c *Cache) Run(ctx context.Context, from Source) error {
	pace := time.NewTicker(backoff / 2)
	defer pace.Stop()

	var fetchers sync.WaitGroup
	defer fetchers.Wait()

	for {
		changed := c.cfg.Registry.Changed() // before the view is read, so that no change is missed
		view := c.cfg.Registry.View()
		c.forget(view)
		for code, digests := range c.claimDue(view) {
			fetchers.Go(func() { c.fetchAll(ctx, from, code, digests) })
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-pace.C:
			continue
		}

		// Limit the rate: views change with every head, but keys rarely do.
		if delay.Sleep(ctx, time.Second) != nil {
			return nil
		}
	}
}

// wanted maps each listed key to the provinces that list it.
func wanted(view *registry.View) map[trust.Digest][]trust.Province {
	named := map[trust.Digest][]trust.Province{}
	for code, p := range view.Provinces {
		if p.List == nil {
			continue
		}

		for _, digest := range p.List.SubjectKeyDigests() {
			named[digest] = append(named[digest], code)
		}
	}

	return named
}

// claimDue returns the missing keys that are not in backoff, and marks their provinces as busy. It
// skips provinces that are already busy.
func (c *Cache) claimDue(view *registry.View) map[trust.Province][]trust.Digest {
	named := wanted(view)
	due := map[trust.Province][]trust.Digest{}
	c.mu.Lock()
	defer c.mu.Unlock()

	for digest, codes := range named {
		for _, code := range codes {
			at := (listing{code, digest})
			if c.held[digest] == nil && !c.busy[code] && time.Since(c.tried[at]) >= backoff {
				due[code] = append(due[code], digest)
				c.tried[at] = time.Now()
			}
		}
	}

	for code := range due {
		c.busy[code] = true
	}

	return due
}

// fetchAll fetches keys of one province and then clears its busy mark.
func (c *Cache) fetchAll(ctx context.Context, from Source, code trust.Province, digests []trust.Digest) {
	var group errgroup.Group
	group.SetLimit(maxConcurrent)
	for _, digest := range digests {
		group.Go(func() error {
			key, err := from.SubjectKey(ctx, code, digest)
			if err == nil {
				err = c.keep(digest, key)
			}

			if err != nil && ctx.Err() == nil {
				c.cfg.Logger.Debug("a subject key cannot be fetched yet",
					"province", code, "digest", digest.Short(), "error", err)
			}

			return nil
		})
	}

	_ = group.Wait() // the tasks log their errors
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.busy, code)
}

// keep stores a fetched key. If the write fails, the key stays in memory until the node stops.
func (c *Cache) keep(digest trust.Digest, key *statuslog.SubjectKey) error {
	if key.Digest() != digest {
		return trust.Refuse(trust.Contradiction, "a subject key does not have the requested SM3")
	}

	c.files.Lock()
	defer c.files.Unlock()

	c.mu.Lock()
	old, stored := c.held[digest]
	c.held[digest] = key
	c.mu.Unlock()

	hasUnreadableFile := stored && old == nil
	if hasUnreadableFile {
		if err := c.remove(digest); err != nil {
			return err
		}
	}

	err := keyfile.SaveSubjectKey(c.path(digest), key, c.cfg.Protector)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}

	return err
}

// forget deletes fetched keys that are no longer listed. It does nothing until a national list is
// accepted.
func (c *Cache) forget(view *registry.View) {
	if view.National == nil {
		return
	}

	c.keepOnly(wanted(view))
}

// Drop deletes all fetched keys from memory and disk. Run must not be running.
func (c *Cache) Drop() { c.keepOnly(nil) }

func (c *Cache) keepOnly(named map[trust.Digest][]trust.Province) {
	maps.DeleteFunc(c.tried, func(at listing, _ time.Time) bool { return named[at.digest] == nil })
	c.files.Lock()
	defer c.files.Unlock()

	c.mu.Lock()
	var gone []trust.Digest
	for digest := range c.held {
		if named[digest] == nil && !c.own[digest] {
			gone = append(gone, digest)
			delete(c.held, digest)
		}
	}

	c.mu.Unlock()
	for _, digest := range gone {
		if err := c.remove(digest); err != nil {
			c.cfg.Logger.Warn("an unlisted subject key cannot be removed", "digest", digest.Short(), "error", err)
		}
	}
}

func (c *Cache) path(digest trust.Digest) string {
	return filepath.Join(c.cfg.Dir, digest.String()+extension)
}

func (c *Cache) remove(digest trust.Digest) error {
	err := os.Remove(c.path(digest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}
