package state

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/signedranges"
)

// A FileRecord is what the connector has read at one path. It saves reading the file again, and
// lets a revocation reach a file that is gone.
type FileRecord struct {
	_          struct{} `cbor:",toarray"`
	Stamp      string   // the size and modification time at which LastRead was read; empty if the file was not intact
	LastRead   signedranges.File
	SeenRanges []trust.Digest
	Identifier string // the identifier in the file that was last read; if it is set, LastRead is zero
}

// UpdateFileRecord calls update with the record of an absolute path, which is zero at first, and stores the
// record if update reports a change. The change becomes durable with the next synced write. Any goroutine may
// call it; the calls for one path run one at a time.
func (s *Store) UpdateFileRecord(path string, update func(*FileRecord) (hasChanged bool)) error {
	pathDigest := sm3.Sum([]byte(path))
	lock := &s.fileLocks()[pathDigest[0]]
	lock.Lock()
	defer lock.Unlock()

	key := appendKey(nil, s.prefix, TableFiles, pathDigest[:])
	var record FileRecord
	if err := s.db.load(key, func(value []byte) error { return cbor.Unmarshal(value, &record) }); err != nil {
		return err
	}

	hasChanged := update(&record)
	if !hasChanged {
		return nil
	}

	value, err := cbor.Marshal(record)
	if err != nil {
		return err
	}

	return s.db.pebble.Set(key, value, pebble.NoSync)
}
