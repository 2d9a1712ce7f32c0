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
	// MaxIdempotencyKeyBytes bounds an idempotency key.
	MaxIdempotencyKeyBytes = 64
	// keyLifetime is the minimum lifetime of a key in seconds, unless the authority exceeds
	// maxKeysPerAuthority.
	keyLifetime = 24 * 3600
	// maxKeysPerAuthority bounds the keys of one authority, at about 160 bytes each. The oldest are
	// evicted first.
	maxKeysPerAuthority = 1 << 20
	// maxExpiredPerEntry is the number of batches whose keys one entry expires. An entry adds only
	// one batch, so expiry keeps up.
	maxExpiredPerEntry = 2
)

// AppendEvents appends one operator-signed batch with the events of several requests. The leader
// has verified its signature.
type AppendEvents struct {
	_           struct{} `cbor:",toarray"`
	Now         trust.Time
	SignedBatch []byte
	Parts       []BatchPart // the requests' shares of the batch's events, in order
}

// A BatchPart is one request's share of a batch.
type BatchPart struct {
	_              struct{} `cbor:",toarray"`
	IdempotencyKey string   // optional
	RequestDigest  trust.Digest
	EventCount     uint32
}

// keyRecord records the request that used a key.
type keyRecord struct {
	_             struct{} `cbor:",toarray"`
	Serial        uint64   // of the keyGroup that lists the key
	RequestDigest trust.Digest
	BatchDigest   trust.Digest
	FirstEvent    uint32 // index in the batch of the request's first event
	EventCount    uint32
}

// A keyGroup holds the idempotency keys of one batch, which expire together.
type keyGroup struct {
	_      struct{} `cbor:",toarray"`
	UsedAt trust.Time
	Keys   []trust.Digest
}

// A keyQueue holds the range [OldestSerial, NextSerial) of an authority's key groups.
type keyQueue struct {
	_                        struct{} `cbor:",toarray"`
	OldestSerial, NextSerial uint64
	KeyCount                 uint64 // in all of these groups
}

// A PriorResult is the result of an earlier request with the same key.
type PriorResult struct {
	RequestDigest trust.Digest
	Receipt       Receipt // without Index
}

// LoadPriorResult returns the result for an authority's key. It returns nil if the key is unused or
// expired, or if the batch is lost or no longer counts in p's log.
func LoadPriorResult(r store.Reader, p *registry.Province, authority, key string) (*PriorResult, error) {
	return loadPriorResult(r, logStore{p.Code}, p.IgnoredLeaves, authority, key)
}

func loadPriorResult(
	r store.Reader,
	db logStore,
	ignoredLeaves registry.IgnoredLeaves,
	authority, key string,
) (*PriorResult, error) {
	var record keyRecord
	found, err := loadOptional(r, store.IdempotencyRecordKey(keyDigest(authority, key)), &record)
	if err != nil || !found {
		return nil, err
	}

	receipt, inLog, err := db.findReceipt(r, record.BatchDigest)
	if err != nil || !inLog || ignoredLeaves.Contains(receipt.Position) {
		return nil, err
	}

	receipt.FirstEvent = record.FirstEvent
	receipt.EventCount = record.EventCount
	return &PriorResult{RequestDigest: record.RequestDigest, Receipt: receipt}, nil
}

// keyDigest is unambiguous because an authority's code contains no zero byte.
func keyDigest(authority, key string) trust.Digest {
	return sm3.Sum([]byte(authority), []byte{0}, []byte(key))
}

// appendEvents appends the batch and produces one receipt per part. It returns errStale if one of
// the keys was used meanwhile.
func (m *Machine) appendEvents(b *store.Batch, cmd *AppendEvents) error {
	p, err := m.appendableProvince()
	if err != nil {
		return err
	}

	signedBatch, err := statuslog.ReadBatch(cmd.SignedBatch)
	if err != nil {
		return err
	}

	if err := checkParts(b, &p.log, signedBatch, cmd.Parts); err != nil {
		return err
	}

	onAppended, err := p.checkApproval(b, signedBatch, cmd.Parts, m.latestTime)
	if err != nil {
		return err
	}

	receipt, err := p.appendBatch(b, signedBatch, cmd.Now, m.national.maxSkew())
	if err != nil {
		return err
	}

	onAppended(receipt)
	for _, part := range cmd.Parts {
		receipt.EventCount = part.EventCount
		m.receipts = append(m.receipts, receipt)
		receipt.FirstEvent += part.EventCount
	}

	keyCount, err := keyRetention{maxKeysPerAuthority, m.latestTime}.recordKeys(b, signedBatch, cmd.Parts)
	if err != nil {
		return err
	}

	m.digests.extraDecisions = m.digests.extraDecisions.text(signedBatch.Authority).number(keyCount)
	return nil
}

func checkParts(b *store.Batch, log *statusLog, signedBatch *statuslog.SignedBatch, parts []BatchPart) error {
	totalEvents := uint64(0)
	seenKeys := map[string]bool{}
	for _, part := range parts {
		if part.EventCount == 0 {
			return trust.Refuse(trust.Malformed, "a request must contain at least one event")
		}

		totalEvents += uint64(part.EventCount)
		if part.IdempotencyKey == "" {
			continue
		}

		if seenKeys[part.IdempotencyKey] {
			return trust.Refuse(trust.Malformed, "duplicate idempotency key in a batch")
		}

		seenKeys[part.IdempotencyKey] = true
		priorResult, err := loadPriorResult(
			b,
			log.db(),
			log.leafCount.ignoredLeaves,
			signedBatch.Authority,
			part.IdempotencyKey,
		)
		if err != nil {
			return err
		}

		if priorResult != nil {
			return errStale
		}
	}

	if totalEvents != uint64(len(signedBatch.Events)) {
		return trust.Refuse(trust.Malformed, "the requests contain %d events in total, but the batch contains %d",
			totalEvents, len(signedBatch.Events))
	}

	return nil
}

// keyRetention records idempotency keys and expires them.
type keyRetention struct {
	limit uint64     // keys per authority
	now   trust.Time // the registry's clock
}

// recordKeys stores the keys of an appended batch, expires old ones, and returns how many of the
// authority's keys are still stored.
func (k keyRetention) recordKeys(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	parts []BatchPart,
) (keyCount uint64, err error) {
	authorityDigest := sm3.Sum([]byte(signedBatch.Authority))
	var queue keyQueue
	if _, err := loadOptional(b, store.KeyQueueKey(authorityDigest), &queue); err != nil {
		return 0, err
	}

	group := keyGroup{UsedAt: k.now}
	firstEvent := uint32(0)
	for _, part := range parts {
		if part.IdempotencyKey != "" {
			digest := keyDigest(signedBatch.Authority, part.IdempotencyKey)
			b.Set(store.IdempotencyRecordKey(digest), encode(keyRecord{
				Serial:        queue.NextSerial,
				RequestDigest: part.RequestDigest,
				BatchDigest:   signedBatch.Digest,
				FirstEvent:    firstEvent,
				EventCount:    part.EventCount,
			}))
			group.Keys = append(group.Keys, digest)
		}

		firstEvent += part.EventCount
	}

	if len(group.Keys) > 0 {
		b.Set(store.KeyQueueEntryKey(authorityDigest, queue.NextSerial), encode(group))
		queue.NextSerial++
		queue.KeyCount += uint64(len(group.Keys))
	}

	if err := k.expireKeys(b, authorityDigest, &queue); err != nil {
		return 0, err
	}

	if queue.NextSerial > 0 { // an authority that never used a key has no queue
		b.Set(store.KeyQueueKey(authorityDigest), encode(queue))
	}

	return queue.KeyCount, nil
}

func (k keyRetention) expireKeys(b *store.Batch, authority trust.Digest, queue *keyQueue) error {
	for expiredCount := 0; queue.OldestSerial < queue.NextSerial; {
		groupKey := store.KeyQueueEntryKey(authority, queue.OldestSerial)
		var oldestGroup keyGroup
		if err := loadRequired(b, groupKey, &oldestGroup); err != nil {
			return err
		}

		if queue.KeyCount <= k.limit { // above the limit, keys are evicted whatever their age
			if expiredCount == maxExpiredPerEntry || oldestGroup.UsedAt+keyLifetime >= k.now {
				return nil
			}

			expiredCount++
		}

		if err := deleteKeyRecords(b, queue.OldestSerial, oldestGroup.Keys); err != nil {
			return err
		}

		b.Delete(groupKey)
		queue.OldestSerial++
		queue.KeyCount -= uint64(len(oldestGroup.Keys))
	}

	return nil
}

// deleteKeyRecords deletes keys unless they were used again, which is possible after the log has
// lost their batch.
func deleteKeyRecords(b *store.Batch, serial uint64, keys []trust.Digest) error {
	for _, d := range keys {
		var record keyRecord
		found, err := loadOptional(b, store.IdempotencyRecordKey(d), &record)
		if err != nil {
			return err
		}

		if found && record.Serial == serial {
			b.Delete(store.IdempotencyRecordKey(d))
		}
	}

	return nil
}
