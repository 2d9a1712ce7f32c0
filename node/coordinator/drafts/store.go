package drafts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
)

// A slot holds one signature: the latest list with this number that the key has signed.
type slot struct {
	number uint64
	key    trust.KeyID
}

// A store is a directory with one file for each filled slot. It does not check what the files
// contain. A reader sees each file whole, even while it is being replaced.
type store struct{ dir string }

// openStore creates dir durably if it does not exist.
func openStore(dir string) (store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return store{}, err
	}

	return store{dir}, atomicfile.SyncDir(filepath.Dir(dir))
}

func (st store) path(s slot) string {
	return filepath.Join(st.dir, fmt.Sprintf("%d-%s", s.number, s.key))
}

// slots returns the filled slots. It ignores other files, such as the temporary one of a write.
func (st store) slots() (filled []slot, _ error) {
	files, err := os.ReadDir(st.dir)
	for _, f := range files {
		decimal, hex, _ := strings.Cut(f.Name(), "-")
		var key trust.KeyID
		if number, err := strconv.ParseUint(decimal, 10, 64); err == nil && key.UnmarshalText([]byte(hex)) == nil {
			filled = append(filled, slot{number, key})
		}
	}

	return filled, err
}

// get returns the envelope in a slot, or nil if the slot is empty.
func (st store) get(s slot) ([]byte, error) {
	raw, err := os.ReadFile(st.path(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return raw, err
}

// all returns the envelopes in all slots. With an error, it still returns those that it could read.
func (st store) all() (envelopes [][]byte, _ error) {
	filled, failure := st.slots()
	for _, s := range filled {
		raw, err := st.get(s)
		envelopes = append(envelopes, raw)
		if failure == nil {
			failure = err
		}
	}

	return envelopes, failure
}

// put returns once the envelope is durable.
func (st store) put(s slot, envelope []byte) error {
	return atomicfile.Replace(st.path(s), envelope, func(string) error { return nil })
}

// prune empties the slots for which obsolete is true.
func (st store) prune(obsolete func(slot) bool) error {
	filled, err := st.slots()
	for _, s := range filled {
		if obsolete(s) {
			removeErr := os.Remove(st.path(s))
			if err == nil {
				err = removeErr
			}
		}
	}

	return err
}
