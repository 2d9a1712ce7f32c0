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

// Folder is the directory of the fetched keys in the data directory of a node or mirror.
const Folder = "subject-keys"

// A Reader reads the keys that a Cache has stored, also while that runs. It changes no file, and
// decrypts a key at its first use. It is safe for concurrent use.
type Reader struct {
	dir       string
	protector func() (keyfile.Protector, error)

	mu   sync.Mutex
	read map[trust.Digest]*statuslog.SubjectKey
	err  error
}

// Read returns a Reader of dir, which need not exist. It calls protector at most once, and only for
// a key that is stored, so protector may prompt.
func Read(dir string, protector func() (keyfile.Protector, error)) *Reader {
	return &Reader{dir: dir, protector: sync.OnceValues(protector), read: map[trust.Digest]*statuslog.SubjectKey{}}
}

// SubjectKey returns the key with the given SM3, or nil if it is absent or unreadable.
func (r *Reader) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	r.mu.Lock()
	defer r.mu.Unlock()

	key, tried := r.read[digest]
	if !tried {
		var err error
		if key, err = r.load(digest); err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.err = fmt.Errorf("reading a subject key: %w", err)
		}

		r.read[digest] = key
	}

	return key
}

func (r *Reader) load(digest trust.Digest) (*statuslog.SubjectKey, error) {
	path := filepath.Join(r.dir, digest.String()+extension)
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}

	protector, err := r.protector()
	if err != nil {
		return nil, err
	}

	return loadKey(path, digest, protector)
}

// Err returns why a stored key that was asked for could not be read, or nil.
func (r *Reader) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func loadKey(path string, digest trust.Digest, protector keyfile.Protector) (*statuslog.SubjectKey, error) {
	key, err := keyfile.LoadSubjectKey(path, protector)
	if err == nil && key.Digest() != digest {
		return nil, errors.New("the key does not match the file name")
	}

	return key, err
}
