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

// A signatureSlot holds one signature: the latest list with this number that the key has signed.
type signatureSlot struct {
	listNumber uint64
	keyID      trust.KeyID
}

// A signatureStore is a directory with one file for each filled slot. It does not check what the
// files contain. A reader sees each file whole, even while it is being replaced.
type signatureStore struct{ dir string }

// openStore creates dir durably if it does not exist.
func openStore(dir string) (signatureStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return signatureStore{}, err
	}

	return signatureStore{dir}, atomicfile.SyncDir(filepath.Dir(dir))
}

func (st signatureStore) path(s signatureSlot) string {
	return filepath.Join(st.dir, fmt.Sprintf("%d-%s", s.listNumber, s.keyID))
}

// listSlots returns the filled slots. It ignores other files, such as the temporary one of a write.
func (st signatureStore) listSlots() (slots []signatureSlot, _ error) {
	files, err := os.ReadDir(st.dir)
	for _, f := range files {
		numberText, keyText, _ := strings.Cut(f.Name(), "-")
		var key trust.KeyID
		number, err := strconv.ParseUint(numberText, 10, 64)
		if err == nil && key.UnmarshalText([]byte(keyText)) == nil {
			slots = append(slots, signatureSlot{number, key})
		}
	}

	return slots, err
}

// get returns the envelope in a slot, or nil if the slot is empty.
func (st signatureStore) get(s signatureSlot) ([]byte, error) {
	raw, err := os.ReadFile(st.path(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return raw, err
}

// readAll returns the envelopes in all slots. If there is an error, it still returns those that it
// could read.
func (st signatureStore) readAll() (envelopes [][]byte, _ error) {
	slots, firstErr := st.listSlots()
	for _, s := range slots {
		raw, err := st.get(s)
		envelopes = append(envelopes, raw)
		if firstErr == nil {
			firstErr = err
		}
	}

	return envelopes, firstErr
}

// put stores an envelope in a slot, and returns once it is durable.
func (st signatureStore) put(s signatureSlot, envelope []byte) error {
	return atomicfile.Replace(st.path(s), envelope, func(string) error { return nil })
}

// prune empties the slots for which isSlotObsolete returns true.
func (st signatureStore) prune(isObsolete func(signatureSlot) bool) error {
	slots, err := st.listSlots()
	for _, s := range slots {
		if isObsolete(s) {
			removeErr := os.Remove(st.path(s))
			if err == nil {
				err = removeErr
			}
		}
	}

	return err
}
