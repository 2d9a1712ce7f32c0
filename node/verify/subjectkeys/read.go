package subjectkeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// DirName is the directory of the fetched keys in the data directory of a node or mirror.
const DirName = "subject-keys"

// A Reader reads the keys that a Cache has stored, even while the Cache is running. It never
// modifies a file, and decrypts each key on first use. It is safe for concurrent use.
type Reader struct {
	dir          string
	getProtector func() (keyfile.Protector, error)

	mu   sync.Mutex
	keys map[trust.Digest]*statuslog.SubjectKey
	err  error
}

// NewReader returns a Reader of dir, which need not exist. It calls getProtector at most once, and
// only for a key that is stored, so getProtector may prompt.
func NewReader(dir string, getProtector func() (keyfile.Protector, error)) *Reader {
	return &Reader{
		dir:          dir,
		getProtector: sync.OnceValues(getProtector),
		keys:         map[trust.Digest]*statuslog.SubjectKey{},
	}
}

// SubjectKey returns the key with the given SM3, or nil if it is absent or unreadable.
func (r *Reader) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	r.mu.Lock()
	defer r.mu.Unlock()

	key, isCached := r.keys[digest]
	if !isCached {
		var err error
		if key, err = r.load(digest); err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.err = fmt.Errorf("reading a subject key: %w", err)
		}

		r.keys[digest] = key
	}

	return key
}

func (r *Reader) load(digest trust.Digest) (*statuslog.SubjectKey, error) {
	path := filepath.Join(r.dir, digest.String()+keyFileExtension)
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}

	protector, err := r.getProtector()
	if err != nil {
		return nil, err
	}

	return loadKey(path, digest, protector)
}

// Err returns the error from reading a stored key that was requested, or nil.
func (r *Reader) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func loadKey(path string, digest trust.Digest, protector keyfile.Protector) (*statuslog.SubjectKey, error) {
	key, err := keyfile.LoadSubjectKey(path, protector)
	if err != nil {
		return key, err
	}

	if key.Digest() != digest {
		return nil, errors.New("the key does not match the file name")
	}

	return key, nil
}
