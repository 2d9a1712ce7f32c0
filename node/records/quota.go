package records

import (
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
)

const (
	// One province may send MaxBytes/provinceQuotaDivisor between two cleanups, so that a flood
	// cannot fill the disk.
	provinceQuotaDivisor = 16
	// A mirror gets a smaller quota, because it is less well protected than a province and each
	// province has many mirrors.
	mirrorQuotaDivisor = 64
	// baseRecordSize is the size in bytes of a record and its key, without variable-length texts.
	baseRecordSize = 160
)

// A quotaTracker counts the bytes received from each sender since the last cleanup. The zero value
// is ready to use.
type quotaTracker struct {
	mu            sync.Mutex
	bytesBySender map[string]int64
}

// tryCharge charges the records to their senders. It returns false if one of their senders has
// already reached the quota.
func (t *quotaTracker) tryCharge(
	records []wire.UsageRecord,
	senderOf func(*wire.UsageRecord) string,
	quota int64,
) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for n := range records {
		if t.bytesBySender[senderOf(&records[n])] >= quota {
			return false
		}
	}

	if t.bytesBySender == nil {
		t.bytesBySender = map[string]int64{}
	}

	for n := range records {
		t.bytesBySender[senderOf(&records[n])] += estimateSize(&records[n])
	}

	return true
}

func (t *quotaTracker) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.bytesBySender)
}

// estimateSize estimates the uncompressed bytes of a record.
func estimateSize(u *wire.UsageRecord) int64 {
	n := baseRecordSize + len(u.Requester) + len(u.Authority) + len(u.Matter) + len(u.Case) + len(u.Purpose)
	for _, reason := range u.Reasons {
		n += len(reason)
	}

	return int64(n)
}

// senderOf returns the sender whose quota and space a record uses in this store. This is the
// verifying province, followed by a slash if the record comes from one of its mirrors. The mirror's
// name is appended only for mirrors of the local province, because another province could invent
// any number of names.
func (c *Config) senderOf(u *wire.UsageRecord) string {
	switch name, _ := splitMirrorName(u); {
	case name == "":
		return string(u.VerifierProvince)
	case u.VerifierProvince == c.LocalProvince:
		return string(c.LocalProvince) + "/" + name
	}

	return string(u.VerifierProvince) + "/"
}
