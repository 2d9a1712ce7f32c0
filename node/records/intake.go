package records

import (
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
)

const (
	// One province may send MaxBytes/intakeShare between two cleanups, so that a flood cannot fill
	// the disk.
	intakeShare = 16
	// A mirror is less guarded than a province, and a province has many.
	mirrorShare = 64
	// plainSize is the size in bytes of a record and its key, without variable-length texts.
	plainSize = 160
)

// An intake counts the bytes received from each sender since the last cleanup. The zero value is
// ready to use.
type intake struct {
	mu    sync.Mutex
	bytes map[string]int64
}

// admit counts the records. It returns false if one of their senders has already reached the quota.
func (i *intake) admit(uses []wire.UsageRecord, sender func(*wire.UsageRecord) string, quota int64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()

	for n := range uses {
		if i.bytes[sender(&uses[n])] >= quota {
			return false
		}
	}

	if i.bytes == nil {
		i.bytes = map[string]int64{}
	}

	for n := range uses {
		i.bytes[sender(&uses[n])] += size(&uses[n])
	}

	return true
}

func (i *intake) reset() {
	i.mu.Lock()
	defer i.mu.Unlock()
	clear(i.bytes)
}

// size estimates the uncompressed bytes of a record.
func size(u *wire.UsageRecord) int64 {
	n := plainSize + len(u.Requester) + len(u.Authority) + len(u.Matter) + len(u.Case) + len(u.Purpose)
	for _, reason := range u.Reasons {
		n += len(reason)
	}

	return int64(n)
}

// senderOf returns whose quota and space a record uses up in this store: its verifier, followed by
// a slash for that province's mirrors, and by a name for a mirror of the own province. Another
// province could invent any number of names.
func (c *Config) senderOf(u *wire.UsageRecord) string {
	switch name, _ := mirrorIn(u); {
	case name == "":
		return string(u.VerifierProvince)
	case u.VerifierProvince == c.Own:
		return string(c.Own) + "/" + name
	}

	return string(u.VerifierProvince) + "/"
}
