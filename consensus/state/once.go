package state

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// What a request wrote under an idempotency key is remembered, so that the request may be sent again without counting
// twice. Keys are one authority's own. The memory is bounded and forgets by what the cluster agreed on alone: its
// committed clock and the order of the entries.
const (
	// MaxKeyBytes bounds an idempotency key.
	MaxKeyBytes = 64
	// keysKept is how long a key is kept at least, in seconds by the latest time that a command carried, unless the
	// authority uses more than maxKeys meanwhile.
	keysKept = 24 * 3600
	// maxKeys is how many keys of one authority are kept at most: the oldest make room. About 160 bytes each.
	maxKeys = 1 << 20
	// expireAtOnce is how many batches' keys one entry forgets for their age: more than it adds, so age always wins.
	expireAtOnce = 2
)

// AppendEvents appends one batch that the operator signed, made of the events of several requests. Its signature
// verifies.
type AppendEvents struct {
	_      struct{} `cbor:",toarray"`
	Now    trust.Time
	Signed []byte
	Parts  []Part // of the batch's events, in order; together they are all of them
}

// A Part is one request's share of a batch.
type Part struct {
	_       struct{}     `cbor:",toarray"`
	Key     string       // idempotency key; empty: none
	Content trust.Digest // of what was asked for under the key
	Count   uint32       // events
}

// use is what a key was used for.
type use struct {
	_       struct{} `cbor:",toarray"`
	Serial  uint64   // of the usedKeys that name it
	Content trust.Digest
	Batch   trust.Digest
	First   uint32 // index in the batch of the request's first event
	Count   uint32
}

// usedKeys are the keys of one batch, to be forgotten together.
type usedKeys struct {
	_    struct{} `cbor:",toarray"`
	At   trust.Time
	Keys []trust.Digest
}

// keyQueue says which usedKeys of an authority there are: those from Oldest up to Next.
type keyQueue struct {
	_            struct{} `cbor:",toarray"`
	Oldest, Next uint64
	Held         uint64 // keys in them
}

// An Answered is what became of an earlier request with the same key.
type PriorResult struct {
	Content trust.Digest
	Receipt Receipt // without Index
}

// AnsweredBefore returns what was written under an authority's key into the log of p, or nil when nothing was, when it
// is forgotten, or when the log has lost it since (a session that begins with a shorter log).
func PriorResultOf(r store.Reader, p trust.Province, generation uint64, authority, key string) (*PriorResult, error) {
	var u use
	found, err := loadOptional(r, store.UsedKey(keyDigest(authority, key)), &u)
	if err != nil || !found {
		return nil, err
	}
	receipt, held, err := logStore{p, generation}.receipt(r, u.Batch)
	if err != nil || !held {
		return nil, err
	}
	receipt.First, receipt.Count = u.First, u.Count
	return &PriorResult{Content: u.Content, Receipt: receipt}, nil
}

// keyDigest is what a key is known by. An authority's code holds no zero byte.
func keyDigest(authority, key string) trust.Digest {
	return sm3.Sum([]byte(authority), []byte{0}, []byte(key))
}

// appendEvents appends a batch under several requests' keys and returns a receipt a part. When one of the keys was
// used meanwhile the proposer looks again.
func (m *Machine) appendEvents(b *store.Batch, c *AppendEvents) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}
	s, err := statuslog.ReadBatch(c.Signed)
	if err != nil {
		return err
	}
	if err := checkParts(b, p.log.db(), s, c.Parts); err != nil {
		return err
	}
	r, err := p.appendBatch(b, s, c.Now, m.national.skew())
	if err != nil {
		return err
	}
	for _, part := range c.Parts {
		r.Count = part.Count
		m.receipts = append(m.receipts, r)
		r.First += part.Count
	}
	kept, err := keyRetention{maxKeys, m.newest}.record(b, s, c.Parts)
	m.digests.noted = m.digests.noted.text(s.Authority).number(kept)
	return err
}

func checkParts(b *store.Batch, db logStore, s *statuslog.SignedBatch, parts []Part) error {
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
			return trust.Refuse(trust.Malformed, "one idempotency key stands twice in a batch")
		}
		keys[part.Key] = true
		before, err := PriorResultOf(b, db.code, db.generation, s.Authority, part.Key)
		if err != nil {
			return err
		}
		if before != nil {
			return errMoved
		}
	}
	if total != uint64(len(s.Events)) {
		return trust.Refuse(trust.Malformed, "the requests have %d events together, want the batch's %d", total, len(s.Events))
	}
	return nil
}

// keyRetention records idempotency keys and expires them.
type keyRetention struct {
	limit uint64     // keys per authority
	now   trust.Time // the registry's clock
}

// remember notes the keys of a batch that was appended, and forgets those that are due.
func (k keyRetention) record(b *store.Batch, s *statuslog.SignedBatch, parts []Part) (kept uint64, err error) {
	authority := sm3.Sum([]byte(s.Authority))
	var q keyQueue
	if _, err := loadOptional(b, store.KeyQueueKey(authority), &q); err != nil {
		return 0, err
	}
	news := usedKeys{At: k.now}
	first := uint32(0)
	for _, part := range parts {
		if part.Key != "" {
			d := keyDigest(s.Authority, part.Key)
			b.Set(store.UsedKey(d), encode(use{Serial: q.Next, Content: part.Content, Batch: s.Digest, First: first, Count: part.Count}))
			news.Keys = append(news.Keys, d)
		}
		first += part.Count
	}
	if len(news.Keys) > 0 {
		b.Set(store.KeyQueueEntry(authority, q.Next), encode(news))
		q.Next, q.Held = q.Next+1, q.Held+uint64(len(news.Keys))
	}
	if err := k.expire(b, authority, &q); err != nil {
		return 0, err
	}
	if q.Next > 0 {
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
		if q.Held <= k.limit {
			if expired == expireAtOnce || old.At+keysKept >= k.now {
				return nil
			}
			expired++
		}
		if err := forgetUses(b, q.Oldest, old.Keys); err != nil {
			return err
		}
		b.Delete(entry)
		q.Oldest, q.Held = q.Oldest+1, q.Held-uint64(len(old.Keys))
	}
	return nil
}

// forgetUses drops keys that have not been used anew since, which they may be when the log has lost their batch.
func forgetUses(b *store.Batch, serial uint64, keys []trust.Digest) error {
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
