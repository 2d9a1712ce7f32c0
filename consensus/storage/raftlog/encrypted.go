package raftlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// Encrypted is a Log whose entries have their data encrypted, and bound to their index, term and type.
// The current term and the vote stay plain. Checksums cover the ciphertext, so Compact needs no keys.
type Encrypted struct {
	*Log
	Keys *atrest.Keys // nil: plain
}

func purpose(e *raft.Log) string { return fmt.Sprintf("raft/%d/%d/%d", e.Index, e.Term, e.Type) }

// GetLog implements raft.LogStore. Its errors include those of cryptfs.Refusal.
func (l Encrypted) GetLog(index uint64, e *raft.Log) error {
	if err := l.Log.GetLog(index, e); err != nil {
		return err
	}

	return l.decrypt(e)
}

func (l Encrypted) decrypt(e *raft.Log) (err error) {
	if e.Data, err = l.Keys.Decrypt(e.Data, purpose(e)); err != nil {
		return cryptfs.ExplainError(l.path, fmt.Errorf("reading entry %d: %w", e.Index, err))
	}

	return nil
}

// StoreLog implements raft.LogStore.
func (l Encrypted) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l Encrypted) StoreLogs(entries []*raft.Log) error {
	encrypted := make([]*raft.Log, len(entries))
	for i, e := range entries {
		encrypted[i] = new(*e)
		encrypted[i].Data = l.Keys.Encrypt(e.Data, purpose(e))
	}

	return l.Log.StoreLogs(encrypted)
}

// each calls f with every entry as it is stored.
func (l Encrypted) each(f func(*raft.Log) error) error {
	first, err := l.FirstIndex()
	for index := first; err == nil && index > 0 && index <= l.last.Load(); index++ {
		e := new(raft.Log)
		if err = l.read(index, e); err == nil {
			err = f(e)
		} else if errors.Is(err, raft.ErrLogNotFound) { // a snapshot may leave a gap
			err = nil
		}
	}

	return err
}

// Verify authenticates and counts all entries. Without keys it only checks that the last entry is
// plain.
func (l Encrypted) Verify() (cryptfs.KeyCounts, error) {
	c := cryptfs.KeyCounts{}
	if last := l.last.Load(); l.Keys == nil && last > 0 {
		return c, l.GetLog(last, new(raft.Log))
	}

	return c, l.each(func(e *raft.Log) error {
		c.Add(e.Data)
		return l.decrypt(e)
	})
}

// Encrypt rewrites all entries under the current key in one transaction. It accepts plain entries
// only with fromPlain. Free pages keep the old data until Compact.
func (l Encrypted) Encrypt(fromPlain bool) error {
	var all []*raft.Log
	err := l.each(func(e *raft.Log) error {
		all = append(all, e)
		if fromPlain && errors.Is(l.Keys.CheckHeader(e.Data), atrest.ErrNotEncrypted) {
			return nil
		}

		return l.decrypt(e)
	})
	if err != nil {
		return err
	}

	return l.StoreLogs(all)
}
