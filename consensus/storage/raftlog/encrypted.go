package raftlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// EncryptedLog is a Log whose entries have their data encrypted, and bound to their index, term and
// type. The current term and the vote stay plain. Checksums cover the ciphertext, so Compact needs
// no keys.
type EncryptedLog struct {
	*Log
	Keys *atrest.Keys // nil disables encryption
}

func encryptionPurpose(e *raft.Log) string {
	return fmt.Sprintf("raft/%d/%d/%d", e.Index, e.Term, e.Type)
}

// GetLog implements raft.LogStore. Its errors include those of cryptfs.ExplainError.
func (l EncryptedLog) GetLog(index uint64, e *raft.Log) error {
	if err := l.Log.GetLog(index, e); err != nil {
		return err
	}

	return l.decrypt(e)
}

func (l EncryptedLog) decrypt(e *raft.Log) (err error) {
	if e.Data, err = l.Keys.Decrypt(e.Data, encryptionPurpose(e)); err != nil {
		return cryptfs.ExplainError(l.path, fmt.Errorf("reading entry %d: %w", e.Index, err))
	}

	return nil
}

// StoreLog implements raft.LogStore.
func (l EncryptedLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l EncryptedLog) StoreLogs(entries []*raft.Log) error {
	encryptedEntries := make([]*raft.Log, len(entries))
	for i, e := range entries {
		encryptedEntries[i] = new(*e)
		encryptedEntries[i].Data = l.Keys.Encrypt(e.Data, encryptionPurpose(e))
	}

	return l.Log.StoreLogs(encryptedEntries)
}

// eachStoredEntry calls f with every entry as it is stored.
func (l EncryptedLog) eachStoredEntry(f func(*raft.Log) error) error {
	firstIndex, err := l.FirstIndex()
	if err != nil {
		return err
	}

	for index := firstIndex; index > 0 && index <= l.lastIndex.Load(); index++ {
		e := new(raft.Log)
		err := l.readEntry(index, e)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // a snapshot may leave a gap
		}

		if err != nil {
			return err
		}

		if err := f(e); err != nil {
			return err
		}
	}

	return nil
}

// Verify authenticates and counts all entries. Without keys it only checks that the last entry is
// plain.
func (l EncryptedLog) Verify() (cryptfs.KeyCounts, error) {
	counts := cryptfs.KeyCounts{}
	if lastIndex := l.lastIndex.Load(); l.Keys == nil && lastIndex > 0 {
		return counts, l.GetLog(lastIndex, new(raft.Log))
	}

	return counts, l.eachStoredEntry(func(e *raft.Log) error {
		counts.Add(e.Data)
		return l.decrypt(e)
	})
}

// Encrypt rewrites all entries under the current key in one transaction. It accepts plain entries
// only with allowPlain. Free pages keep the old data until Compact.
func (l EncryptedLog) Encrypt(allowPlain bool) error {
	var entries []*raft.Log
	err := l.eachStoredEntry(func(e *raft.Log) error {
		entries = append(entries, e)
		if allowPlain && errors.Is(l.Keys.CheckHeader(e.Data), atrest.ErrNotEncrypted) {
			return nil
		}

		return l.decrypt(e)
	})
	if err != nil {
		return err
	}

	return l.StoreLogs(entries)
}
