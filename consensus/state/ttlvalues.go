package state

import (
	"bytes"
	"errors"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Limits of short-lived values.
const (
	MaxTTLValueBytes      = 4096
	StandardTTL           = 600      // seconds for which a code, a link or a consent request is valid
	maxTTL                = 2 * 3600 // seconds
	maxCountersPerCommand = 8
)

// A TTLNamespace separates the kinds of short-lived values.
type TTLNamespace uint8

// The namespaces. IncrementCounters writes to NamespaceCounters, and ClaimTTLKey writes to the
// others.
const (
	NamespaceCounters TTLNamespace = iota
	NamespaceSpentCodes
	NamespaceConsentRequests
	NamespaceConsentDecisions
	numTTLNamespaces
)

// lastSweepKey stores the minute in which expired values were last deleted.
var lastSweepKey = store.MetaKey("notes-swept")

// A TTLKey names a short-lived value that all nodes must agree on. Names and values are opaque to
// the registry.
type TTLKey struct {
	_         struct{} `cbor:",toarray"`
	Space     TTLNamespace
	ExpiresAt trust.Time // the last second in which the value is valid
	Name      [16]byte
}

func (t TTLKey) storeKey() []byte { return store.TTLValueKey(byte(t.Space), t.ExpiresAt, t.Name) }

// MayBeLost reports whether t was made before the end of the recovery that loss reports. loss may
// be nil.
func (t TTLKey) MayBeLost(loss *registry.Loss) bool {
	return loss != nil && t.ExpiresAt-StandardTTL <= loss.Finished
}

// ClaimTTLKey stores a short-lived value. The first value wins, and repeating the command has no
// effect. An expired key is refused, so a deleted key cannot be claimed again. A key that was
// created before the last recovery ended is also refused, because its value may have been lost.
type ClaimTTLKey struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Key   TTLKey
	Value []byte
}

// IncrementCounters adds one to each counter.
type IncrementCounters struct {
	_    struct{} `cbor:",toarray"`
	Now  trust.Time
	Keys []TTLKey
}

func claimTTLKey(m *Machine, b *store.Batch, cmd *ClaimTTLKey) error {
	claimable := cmd.Key.Space != NamespaceCounters && cmd.Key.Space < numTTLNamespaces
	shortLived := cmd.Key.ExpiresAt <= m.latestTime+maxTTL
	valueFits := len(cmd.Value) > 0 && len(cmd.Value) <= MaxTTLValueBytes
	if !claimable || !shortLived || !valueFits {
		return trust.Refuse(trust.Malformed,
			"a short-lived value must have a known namespace, a lifetime of at most %d s and a size of 1 to %d bytes",
			maxTTL, MaxTTLValueBytes)
	}

	storedValue, err := LoadTTLValue(b, cmd.Key)
	if err != nil {
		return err
	}

	expired := cmd.Key.ExpiresAt < m.latestTime
	hasOtherValue := storedValue != nil && !bytes.Equal(storedValue, cmd.Value)
	if expired || hasOtherValue || cmd.Key.MayBeLost(m.recovery.lossReport) {
		return trust.Refuse(Conflict, "the short-lived key has expired or already has a different value")
	}

	b.Set(cmd.Key.storeKey(), cmd.Value)
	return sweepExpiredValues(b, m.latestTime)
}

func incrementCounters(m *Machine, b *store.Batch, cmd *IncrementCounters) error {
	for i, key := range cmd.Keys {
		expiryFits := key.ExpiresAt >= 0 && key.ExpiresAt <= m.latestTime+maxTTL
		if i == maxCountersPerCommand || key.Space != NamespaceCounters || !expiryFits {
			return trust.Refuse(trust.Malformed,
				"a command must have at most %d counters, each with a lifetime of at most %d s",
				maxCountersPerCommand, maxTTL)
		}
	}

	for _, key := range cmd.Keys {
		n, err := LoadCounter(b, key)
		if err != nil {
			return err
		}

		b.Set(key.storeKey(), encode(n+1))
	}

	return sweepExpiredValues(b, m.latestTime)
}

// sweepExpiredValues deletes the expired short-lived values, at most once a minute.
func sweepExpiredValues(b *store.Batch, now trust.Time) error {
	var lastSweepMinute int64
	minute := int64(now) / 60
	if _, err := loadOptional(b, lastSweepKey, &lastSweepMinute); err != nil {
		return err
	}

	if lastSweepMinute == minute {
		return nil // already swept in this minute
	}

	for namespace := range numTTLNamespaces {
		b.DeleteRange(TTLKey{Space: namespace}.storeKey(), TTLKey{Space: namespace, ExpiresAt: now}.storeKey())
	}

	b.Set(lastSweepKey, encode(minute))
	return nil
}

// LoadTTLValue returns the value of a key, or nil.
func LoadTTLValue(r store.Reader, key TTLKey) ([]byte, error) { return r.Load(key.storeKey()) }

// LoadCounter returns the value of a counter.
func LoadCounter(r store.Reader, key TTLKey) (n int, err error) {
	_, err = loadOptional(r, key.storeKey(), &n)
	return n, err
}

// EachTTLValueAfter calls f with the values that follow key in its namespace, in order of expiry,
// until f returns false.
func EachTTLValueAfter(r store.Reader, key TTLKey, f func(value []byte) bool) error {
	err := r.Scan(append(key.storeKey(), 0), TTLKey{Space: key.Space + 1}.storeKey(), func(_, value []byte) error {
		if !f(value) {
			return errStopScan
		}

		return nil
	})
	if errors.Is(err, errStopScan) {
		return nil
	}

	return err
}
