// Package subjectkeys fetches and stores subject keys. The status log names a credential by a
// digest, its subject. Identifiers can be guessed, so the subject of an identifier is derived with
// a secret key of the issuing province, and a verifier needs that key to look up the status. A
// trust list names the keys by their SM3 digests.
//
// The local province's keys are configured. Those of other provinces are fetched from admitted
// peers, checked against the digest, and stored in encrypted files that only their owner can read.
// While a key is missing, the verdicts that need it are indeterminate.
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
	fetchBackoff         = 30 * time.Second // after a failed fetch
	maxConcurrentFetches = 4                // per province
	keyFileExtension     = ".pem"           // follows the key's SM3 in a file name
)

// Registry provides the cluster's state.
type Registry interface {
	View() *registry.View     // the newest applied view; never nil
	Changed() <-chan struct{} // closed at the next change of View
}

// A Fetcher fetches a province's subject key from another node by its SM3.
type Fetcher interface {
	FetchSubjectKey(ctx context.Context, province trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error)
}

// Config configures a Cache.
type Config struct {
	Dir       string                  // for fetched keys; created if absent, mode 0700
	Protector keyfile.Protector       // encrypts the stored keys
	LocalKeys []*statuslog.SubjectKey // the configured keys
	Registry  Registry
	Logger    *slog.Logger
}

// A Cache holds subject keys. Its methods are safe for concurrent use.
type Cache struct {
	cfg          Config
	localDigests map[trust.Digest]bool

	// filesMu serializes storeKey and pruneUnlisted, so that a pruned key leaves no file behind. It
	// is locked before mu.
	filesMu sync.Mutex

	mu            sync.RWMutex
	keys          map[trust.Digest]*statuslog.SubjectKey // nil for an unreadable file
	busyProvinces map[trust.Province]bool                // provinces with a running fetchProvinceKeys

	lastAttemptAt map[listedKey]time.Time // owned by Run
}

// A listedKey is a key that a province's trust list names. Several provinces may name the same key.
type listedKey struct {
	province trust.Province
	digest   trust.Digest
}

// Open loads previously fetched keys. Run fetches unreadable keys again. Their files are kept until
// then, so that a mirror without a network link does not lose its keys because of a mistyped
// passphrase.
func Open(cfg Config) (*Cache, error) {
	c := &Cache{
		cfg:           cfg,
		localDigests:  map[trust.Digest]bool{},
		keys:          map[trust.Digest]*statuslog.SubjectKey{},
		busyProvinces: map[trust.Province]bool{},
		lastAttemptAt: map[listedKey]time.Time{},
	}
	for _, key := range cfg.LocalKeys {
		c.keys[key.Digest()] = key
		c.localDigests[key.Digest()] = true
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
		name, isKey := strings.CutSuffix(e.Name(), keyFileExtension)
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
	key, err := loadKey(c.keyPath(digest), digest, c.cfg.Protector)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		return err
	} else if err != nil {
		c.cfg.Logger.Warn("cannot read a stored subject key; it will be fetched again",
			"file", filepath.Base(c.keyPath(digest)), "error", err)
		key = nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.keys[digest] = cmp.Or(key, c.keys[digest]) // an unreadable file must not hide a configured key
	return nil
}

// SubjectKey returns the key with the given SM3, or nil.
func (c *Cache) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.keys[digest]
}

// MissingCount returns the number of listed keys that this node does not have.
func (c *Cache) MissingCount() int {
	count := 0
	for digest := range provincesByListedKey(c.cfg.Registry.View()) {
		if c.SubjectKey(digest) == nil {
			count++
		}
	}

	return count
}

// Run fetches missing keys and drops unlisted ones until ctx is done. Provinces are fetched
// independently, so a slow one delays only its own keys.
func (c *Cache) Run(ctx context.Context, fetcher Fetcher) error {
	ticker := time.NewTicker(fetchBackoff / 2)
	defer ticker.Stop()

	var wg sync.WaitGroup
	defer wg.Wait()

	for {
		changedCh := c.cfg.Registry.Changed() // before the view is read, so that no change is missed
		view := c.cfg.Registry.View()
		c.pruneUnlisted(view)
		for province, digests := range c.claimDueKeys(view) {
			wg.Go(func() { c.fetchProvinceKeys(ctx, fetcher, province, digests) })
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changedCh:
		case <-ticker.C:
			continue
		}

		// Limit the rate: views change with every head, but keys rarely do.
		if delay.Sleep(ctx, time.Second) != nil {
			return nil
		}
	}
}

// provincesByListedKey maps the digest of each listed key to the provinces that list it.
func provincesByListedKey(view *registry.View) map[trust.Digest][]trust.Province {
	provincesByKey := map[trust.Digest][]trust.Province{}
	for province, state := range view.Provinces {
		if state.List == nil {
			continue
		}

		for _, digest := range state.List.SubjectKeyDigests() {
			provincesByKey[digest] = append(provincesByKey[digest], province)
		}
	}

	return provincesByKey
}

// claimDueKeys returns the missing keys that are not in backoff, and marks their provinces as busy.
// It skips provinces that are already busy.
func (c *Cache) claimDueKeys(view *registry.View) map[trust.Province][]trust.Digest {
	provincesByKey := provincesByListedKey(view)
	dueKeys := map[trust.Province][]trust.Digest{}
	c.mu.Lock()
	defer c.mu.Unlock()

	for digest, provinces := range provincesByKey {
		for _, province := range provinces {
			key := (listedKey{province, digest})
			if c.keys[digest] == nil && !c.busyProvinces[province] && time.Since(c.lastAttemptAt[key]) >= fetchBackoff {
				dueKeys[province] = append(dueKeys[province], digest)
				c.lastAttemptAt[key] = time.Now()
			}
		}
	}

	for province := range dueKeys {
		c.busyProvinces[province] = true
	}

	return dueKeys
}

// fetchProvinceKeys fetches keys of one province and then marks the province as no longer busy.
func (c *Cache) fetchProvinceKeys(
	ctx context.Context,
	fetcher Fetcher,
	province trust.Province,
	digests []trust.Digest,
) {
	var group errgroup.Group
	group.SetLimit(maxConcurrentFetches)
	for _, digest := range digests {
		group.Go(func() error {
			key, err := fetcher.FetchSubjectKey(ctx, province, digest)
			if err == nil {
				err = c.storeKey(digest, key)
			}

			if err != nil && ctx.Err() == nil {
				c.cfg.Logger.Debug("cannot fetch a subject key yet",
					"province", province, "digest", digest.Short(), "error", err)
			}

			return nil
		})
	}

	_ = group.Wait() // the tasks log their errors
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.busyProvinces, province)
}

// storeKey saves a fetched key. If the write fails, the key stays in memory until the node stops.
func (c *Cache) storeKey(digest trust.Digest, key *statuslog.SubjectKey) error {
	if key.Digest() != digest {
		return trust.Refuse(trust.Contradiction, "the subject key does not match the requested SM3 digest")
	}

	c.filesMu.Lock()
	defer c.filesMu.Unlock()

	c.mu.Lock()
	oldKey, exists := c.keys[digest]
	c.keys[digest] = key
	c.mu.Unlock()

	hasUnreadableFile := exists && oldKey == nil
	if hasUnreadableFile {
		if err := c.removeKeyFile(digest); err != nil {
			return err
		}
	}

	err := keyfile.SaveSubjectKey(c.keyPath(digest), key, c.cfg.Protector)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}

	return err
}

// pruneUnlisted deletes fetched keys that are no longer listed. It does nothing until a national
// list is accepted.
func (c *Cache) pruneUnlisted(view *registry.View) {
	if view.National == nil {
		return
	}

	c.deleteFetchedExcept(provincesByListedKey(view))
}

// DeleteFetched deletes all fetched keys from memory and disk. Run must not be running.
func (c *Cache) DeleteFetched() { c.deleteFetchedExcept(nil) }

func (c *Cache) deleteFetchedExcept(provincesByKey map[trust.Digest][]trust.Province) {
	maps.DeleteFunc(c.lastAttemptAt, func(key listedKey, _ time.Time) bool { return provincesByKey[key.digest] == nil })
	c.filesMu.Lock()
	defer c.filesMu.Unlock()

	c.mu.Lock()
	var removedDigests []trust.Digest
	for digest := range c.keys {
		if provincesByKey[digest] == nil && !c.localDigests[digest] {
			removedDigests = append(removedDigests, digest)
			delete(c.keys, digest)
		}
	}

	c.mu.Unlock()
	for _, digest := range removedDigests {
		if err := c.removeKeyFile(digest); err != nil {
			c.cfg.Logger.Warn("cannot remove an unlisted subject key", "digest", digest.Short(), "error", err)
		}
	}
}

func (c *Cache) keyPath(digest trust.Digest) string {
	return filepath.Join(c.cfg.Dir, digest.String()+keyFileExtension)
}

func (c *Cache) removeKeyFile(digest trust.Digest) error {
	err := os.Remove(c.keyPath(digest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}
