package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Idempotency keys let an authority repeat a request safely. Each authority has its own bounded set
// of keys. Expiry depends only on the registry's clock and the order of entries.
const (
	// MaxKeyBytes bounds an idempotency key.
	MaxKeyBytes = 64
	// keysKept is the minimum lifetime of a key in seconds, unless the authority exceeds maxKeys.
	keysKept = 24 * 3600
	// maxKeys bounds the keys of one authority, at about 160 bytes each. The oldest are evicted first.
	maxKeys = 1 << 20
	// expireAtOnce is the number of batches whose keys one entry expires. An entry adds only one,
	// so expiry keeps up.
	expireAtOnce = 2
)

// AppendEvents appends one operator-signed batch with the events of several requests. The leader
// has verified its signature.
type AppendEvents struct {
	_      struct{} `cbor:",toarray"`
	Now    trust.Time
	Signed []byte
	Parts  []Part // divide the batch's events, in order
}

// A Part is one request's share of a batch.
type Part struct {
	_       struct{}     `cbor:",toarray"`
	Key     string       // idempotency key; empty: none
	Content trust.Digest // digest of the request
	Count   uint32       // events
}

// use records the request that used a key.
type use struct {
	_       struct{} `cbor:",toarray"`
	Serial  uint64   // of the usedKeys that name it
	Content trust.Digest
	Batch   trust.Digest
	First   uint32 // index in the batch of the request's first event
	Count   uint32
}

// usedKeys are the keys of one batch, which expire together.
type usedKeys struct {
	_    struct{} `cbor:",toarray"`
	At   trust.Time
	Keys []trust.Digest
}

// keyQueue gives the serials [Oldest, Next) of an authority's usedKeys.
type keyQueue struct {
	_            struct{} `cbor:",toarray"`
	Oldest, Next uint64
	Held         uint64 // keys in them
}

// A PriorResult is the result of an earlier request with the same key.
type PriorResult struct {
	Content trust.Digest
	Receipt Receipt // without Index
}

// PriorResultOf returns the result for an authority's key. It returns nil if the key is unused or
// expired, or if the batch is lost or no longer counts in p's log.
func PriorResultOf(r store.Reader, p *registry.Province, authority, key string) (*PriorResult, error) {
	return priorResult(r, logStore{p.Code}, p.IgnoredLeaves, authority, key)
}

func priorResult(
	r store.Reader,
	db logStore,
	ignoredLeaves registry.IgnoredLeaves,
	authority, key string,
) (*PriorResult, error) {
	var u use
	found, err := loadOptional(r, store.UsedKey(keyDigest(authority, key)), &u)
	if err != nil || !found {
		return nil, err
	}

	receipt, held, err := db.receipt(r, u.Batch)
	if err != nil || !held || ignoredLeaves.Contains(receipt.Position) {
		return nil, err
	}

	receipt.First = u.First
	receipt.Count = u.Count
	return &PriorResult{Content: u.Content, Receipt: receipt}, nil
}

// keyDigest is unambiguous because an authority's code contains no zero byte.
func keyDigest(authority, key string) trust.Digest {
	return sm3.Sum([]byte(authority), []byte{0}, []byte(key))
}

// appendEvents appends the batch and produces one receipt per part. It returns errStale if one of
// the keys was used meanwhile.
func (m *Machine) appendEvents(b *store.Batch, c *AppendEvents) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}

	s, err := statuslog.ReadBatch(c.Signed)
	if err != nil {
		return err
	}

	if err := checkParts(b, &p.log, s, c.Parts); err != nil {
		return err
	}

	appended, err := p.checkOfficers(b, s, c.Parts, m.newest)
	if err != nil {
		return err
	}

	r, err := p.appendBatch(b, s, c.Now, m.national.skew())
	if err != nil {
		return err
	}

	appended(r)
	for _, part := range c.Parts {
		r.Count = part.Count
		m.receipts = append(m.receipts, r)
		r.First += part.Count
	}

	kept, err := keyRetention{maxKeys, m.newest}.record(b, s, c.Parts)
	if err != nil {
		return err
	}

	m.digests.noted = m.digests.noted.text(s.Authority).number(kept)
	return nil
}

func checkParts(b *store.Batch, l *statusLog, s *statuslog.SignedBatch, parts []Part) error {
	total := uint64(0)
	keys := map[string]bool{}
	for _, part := range parts {
		if part.Count == 0 {
			return trust.Refuse(trust.Malformed, "a request without events")
		}

		total += uint64(part.Count)
		if part.Key == "" {
			continue
		}

		if keys[part.Key] {
			return trust.Refuse(trust.Malformed, "an idempotency key occurs twice in a batch")
		}

		keys[part.Key] = true
		before, err := priorResult(b, l.db(), l.leafCount.ignoredLeaves, s.Authority, part.Key)
		if err != nil {
			return err
		}

		if before != nil {
			return errStale
		}
	}

	if total != uint64(len(s.Events)) {
		return trust.Refuse(trust.Malformed, "the requests have %d events together, want the batch's %d",
			total, len(s.Events))
	}

	return nil
}

// keyRetention records idempotency keys and expires them.
type keyRetention struct {
	limit uint64     // keys per authority
	now   trust.Time // the registry's clock
}

// record stores the keys of an appended batch, expires old ones, and returns how many of the
// authority's keys are still stored.
func (k keyRetention) record(b *store.Batch, s *statuslog.SignedBatch, parts []Part) (kept uint64, err error) {
	authority := sm3.Sum([]byte(s.Authority))
	var q keyQueue
	if _, err := loadOptional(b, store.KeyQueueKey(authority), &q); err != nil {
		return 0, err
	}

	added := usedKeys{At: k.now}
	first := uint32(0)
	for _, part := range parts {
		if part.Key != "" {
			d := keyDigest(s.Authority, part.Key)
			b.Set(store.UsedKey(d), encode(use{
				Serial:  q.Next,
				Content: part.Content,
				Batch:   s.Digest,
				First:   first,
				Count:   part.Count,
			}))
			added.Keys = append(added.Keys, d)
		}

		first += part.Count
	}

	if len(added.Keys) > 0 {
		b.Set(store.KeyQueueEntry(authority, q.Next), encode(added))
		q.Next++
		q.Held += uint64(len(added.Keys))
	}

	if err := k.expire(b, authority, &q); err != nil {
		return 0, err
	}

	if q.Next > 0 { // an authority that never used a key has no queue
		b.Set(store.KeyQueueKey(authority), encode(q))
	}

	return q.Held, nil
}

func (k keyRetention) expire(b *store.Batch, authority trust.Digest, q *keyQueue) error {
	for expired := 0; q.Oldest < q.Next; {
		entry := store.KeyQueueEntry(authority, q.Oldest)
		var old usedKeys
		if err := loadInto(b, entry, &old); err != nil {
			return err
		}

		if q.Held <= k.limit { // above the limit, keys are evicted whatever their age
			if expired == expireAtOnce || old.At+keysKept >= k.now {
				return nil
			}

			expired++
		}

		if err := deleteUses(b, q.Oldest, old.Keys); err != nil {
			return err
		}

		b.Delete(entry)
		q.Oldest++
		q.Held -= uint64(len(old.Keys))
	}

	return nil
}

// deleteUses deletes keys unless they were used again, which is possible after the log has lost
// their batch.
func deleteUses(b *store.Batch, serial uint64, keys []trust.Digest) error {
	for _, d := range keys {
		var u use
		found, err := loadOptional(b, store.UsedKey(d), &u)
		if err != nil {
			return err
		}

		if found && u.Serial == serial {
			b.Delete(store.UsedKey(d))
		}
	}

	return nil
}
