package keyfile

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/security/keys/keyholder"
)

// A Secret is a file in a format of other software, such as a token or an HTTPS key. It is in clear unless a holder has wrapped it.
// It is safe for concurrent use.
type Secret struct {
	path  string
	guard Guard
	last  atomic.Pointer[unwrapped]
}

type unwrapped struct{ file, content []byte }

// NewSecret returns the secret at path. It reads nothing.
func NewSecret(path string, guard Guard) *Secret { return &Secret{path: path, guard: guard} }

// Load returns the content, which is read-only. It asks the holder only if the file has changed.
func (s *Secret) Load() ([]byte, error) {
	file, err := Read(s.path)
	if err != nil {
		return nil, err
	}
	return s.Open(file)
}

// Open is Load for a file that the caller has read.
func (s *Secret) Open(file []byte) (content []byte, err error) {
	if !keyholder.IsFile(file) {
		return file, nil
	}
	if last := s.last.Load(); last != nil && bytes.Equal(last.file, file) {
		return last.content, nil
	}
	if err = s.guard.opens(file); err == nil {
		content, err = s.guard.Holder.Unwrap(file)
	}
	if err != nil {
		return nil, fmt.Errorf("opening key file %s: %w", s.path, err)
	}
	s.last.Store(&unwrapped{file, content})
	return content, nil
}

// LoadSecret reads a Secret once.
func LoadSecret(path string, guard Guard) ([]byte, error) { return NewSecret(path, guard).Load() }

// SaveSecret stores a Secret in a new file. Without a holder it is in clear.
func SaveSecret(path string, content []byte, guard Guard) error {
	data, err := guard.sealSecret(path, keyholder.RoleSecret, content)
	return save(path, data, err)
}

func (g Guard) sealSecret(path string, role keyholder.Role, content []byte) ([]byte, error) {
	if g.Holder == nil {
		return content, nil
	}
	return g.Holder.Wrap(role, label(path), content)
}
