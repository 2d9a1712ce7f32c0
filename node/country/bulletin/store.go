// Package bulletin stores bulletins: signed documents that every node of the country should have, and that no verdict depends on.
// They are the drafts of the national list. docs/formats/bulletins.md specifies their exchange.
//
// A node stores them in files, outside its Raft log, and fetches what it lacks from its cluster and from other provinces. The store
// trusts no sender. The Rule of each kind says which names exist and which document wins.
package bulletin

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/config/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// MaxBytes bounds a document of any kind.
const MaxBytes = wire.MaxBulletin

// validPath matches "kind/name".
var validPath = regexp.MustCompile(`^[a-z]{1,16}/[0-9A-Za-z][0-9A-Za-z-]{0,95}$`)

// A Rule governs one kind of document. Its functions are called concurrently, and must not call Put.
type Rule struct {
	// Wanted reports whether a document with this name may exist now. It must be cheap, and true for a bounded number of names. The
	// store fetches no other name, and deletes a document once its name is no longer wanted.
	Wanted func(name string) bool
	// Prefer checks the untrusted document raw, and reports whether it replaces held, which is nil if the name is new. All nodes must
	// prefer the same one of two documents. An error rejects raw.
	Prefer func(name string, raw, held []byte) (bool, error)
}

// A Store is the documents of one node. It is safe for concurrent use.
type Store struct {
	dir     string
	changed chan struct{} // tells Run that the cluster lacks a document
	woken   chan struct{} // tells Run that the cluster has a new document

	writing sync.Mutex // held from reading a document until its successor is stored

	mu      sync.RWMutex
	rules   map[string]Rule
	digests map[string]trust.Digest // the SM3 of each file, by "kind/name"
}

// Open returns the store in dir, which it creates if necessary.
func Open(dir string) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return &Store{
		dir: dir, changed: make(chan struct{}, 1), woken: make(chan struct{}, 1), rules: map[string]Rule{}, digests: map[string]trust.Digest{},
	}, nil
}

// A Shelf is the documents of one kind. A name has 1 to 96 ASCII letters, digits and hyphens. It is safe for concurrent use.
type Shelf struct {
	store *Store
	kind  string
}

// Shelf adds a kind, of 1 to 16 lower-case letters, and loads its stored documents.
func (st *Store) Shelf(kind string, rule Rule) (*Shelf, error) {
	dir := filepath.Join(st.dir, kind)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	found := map[string]trust.Digest{}
	for _, f := range files {
		if path := kind + "/" + f.Name(); validPath.MatchString(path) {
			raw, err := os.ReadFile(st.file(path))
			if err != nil {
				return nil, err
			}
			found[path] = sm3.Sum(raw)
		}
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	st.rules[kind] = rule
	maps.Copy(st.digests, found)
	return &Shelf{st, kind}, cmp.Or(atomicfile.SyncDir(st.dir), atomicfile.SyncDir(filepath.Dir(st.dir)))
}

// Put offers an untrusted document. If the rule prefers it, Put stores it durably, and the other nodes then fetch it. Errors: those of
// Rule.Prefer, and the refusals TooLarge and, for a name that is not wanted, Malformed.
func (s *Shelf) Put(name string, raw []byte) (stored bool, err error) {
	if stored, err = s.store.put(s.kind+"/"+name, raw); stored {
		signal(s.store.changed)
		err = s.store.prune(s.kind + "/") // it may have ended the names of others
	}
	return stored, err
}

// Get returns a document, or nil. The rule accepted it when it arrived; the national list or the disk may have changed since.
func (s *Shelf) Get(name string) ([]byte, error) { return s.store.get(s.kind + "/" + name) }

// Digests returns the SM3 of each document, by name. It reads no file.
func (s *Shelf) Digests() map[string]trust.Digest {
	s.store.mu.RLock()
	defer s.store.mu.RUnlock()
	found := map[string]trust.Digest{}
	for path, digest := range s.store.digests {
		if name, ok := strings.CutPrefix(path, s.kind+"/"); ok {
			found[name] = digest
		}
	}
	return found
}

func (st *Store) file(path string) string { return filepath.Join(st.dir, filepath.FromSlash(path)) }

// rule returns the rule of a path, if it wants that path.
func (st *Store) rule(path string) (rule Rule, name string, wanted bool) {
	kind, name, _ := strings.Cut(path, "/")
	st.mu.RLock()
	rule, known := st.rules[kind]
	st.mu.RUnlock()
	return rule, name, known && validPath.MatchString(path) && rule.Wanted(name)
}

func (st *Store) digest(path string) trust.Digest {
	st.mu.RLock()
	defer st.mu.RUnlock()
	return st.digests[path]
}

func (st *Store) get(path string) ([]byte, error) {
	if st.digest(path).IsZero() {
		return nil, nil
	}
	raw, err := os.ReadFile(st.file(path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return raw, err
}

func (st *Store) put(path string, raw []byte) (stored bool, err error) {
	rule, name, wanted := st.rule(path)
	switch {
	case len(raw) > MaxBytes:
		return false, trust.Refuse(trust.TooLarge, "a document of %d bytes, want at most %d", len(raw), MaxBytes)
	case !wanted:
		return false, trust.Refuse(trust.Malformed, "no document with this name is expected now")
	}
	// Strangers' documents fail here, before they can delay the others.
	if _, err := rule.Prefer(name, raw, nil); err != nil {
		return false, err
	}
	st.writing.Lock()
	defer st.writing.Unlock()
	held, err := st.get(path)
	if err != nil || bytes.Equal(held, raw) {
		return false, err
	}
	if held != nil {
		if _, err := rule.Prefer(name, held, nil); err == nil { // otherwise it is damaged, or its key is no longer listed
			if better, err := rule.Prefer(name, raw, held); err != nil || !better {
				return false, err
			}
		}
	}
	if err := atomicfile.Replace(st.file(path), raw, func(string) error { return nil }); err != nil {
		return false, fmt.Errorf("storing %s: %w", path, err)
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	st.digests[path] = sm3.Sum(raw)
	return true, nil
}

// paths returns those of all documents, in ascending order.
func (st *Store) paths() []string {
	st.mu.RLock()
	defer st.mu.RUnlock()
	return slices.Sorted(maps.Keys(st.digests))
}

// prune deletes the documents under a prefix whose names are no longer wanted.
func (st *Store) prune(prefix string) error {
	st.writing.Lock()
	defer st.writing.Unlock()
	for _, path := range st.paths() {
		if _, _, wanted := st.rule(path); wanted || !strings.HasPrefix(path, prefix) {
			continue
		}
		if err := os.Remove(st.file(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		st.mu.Lock()
		delete(st.digests, path)
		st.mu.Unlock()
	}
	return nil
}
