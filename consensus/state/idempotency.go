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
	// idempotencyKeyLifetime is the minimum lifetime of a key in seconds, unless the authority
	// exceeds maxKeysPerAuthority.
	idempotencyKeyLifetime = 24 * 3600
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
	Submitters  []Submitter // one for each part, or none
}

// A BatchPart is one request's share of a batch.
type BatchPart struct {
	_              struct{} `cbor:",toarray"`
	IdempotencyKey string   // optional
	RequestDigest  trust.Digest
	EventCount     uint32
}

// idempotencyRecord records the request that used a key.
type idempotencyRecord struct {
	_             struct{} `cbor:",toarray"`
	Serial        uint64   // of the idempotencyKeyGroup that lists the key
	RequestDigest trust.Digest
	BatchDigest   trust.Digest
	FirstEvent    uint32 // index in the batch of the request's first event
	EventCount    uint32
}

// An idempotencyKeyGroup holds the idempotency keys of one batch, which expire together.
type idempotencyKeyGroup struct {
	_      struct{} `cbor:",toarray"`
	UsedAt trust.Time
	Keys   []trust.Digest
}

// An idempotencyKeyQueue holds the range [OldestSerial, NextSerial) of an authority's key groups.
type idempotencyKeyQueue struct {
	_                        struct{} `cbor:",toarray"`
	OldestSerial, NextSerial uint64
	KeyCount                 uint64 // in all of these groups
}

// A PriorResult is the result of an earlier request with the same key.
type PriorResult struct {
	RequestDigest trust.Digest
	Receipt       Receipt // without RaftIndex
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
	var record idempotencyRecord
	found, err := loadOptional(r, store.IdempotencyRecordKey(idempotencyKeyDigest(authority, key)), &record)
	if err != nil {
		return nil, err
	}

	if !found {
		return nil, nil // the key has not been used
	}

	receipt, inLog, err := db.findReceipt(r, record.BatchDigest)
	if err != nil {
		return nil, err
	}

	if !inLog || ignoredLeaves.Contains(receipt.Position) {
		return nil, nil // the earlier request no longer has an effect
	}

	receipt.FirstEvent = record.FirstEvent
	receipt.EventCount = record.EventCount
	return &PriorResult{RequestDigest: record.RequestDigest, Receipt: receipt}, nil
}

// idempotencyKeyDigest is unambiguous because an authority's code contains no zero byte.
func idempotencyKeyDigest(authority, key string) trust.Digest {
	return sm3.Sum([]byte(authority), []byte{0}, []byte(key))
}

// appendEvents appends the batch and produces one receipt per part. It returns errStale if one of
// the keys was used meanwhile.
func (m *Machine) appendEvents(b *store.Batch, cmd *AppendEvents) error {
	p, err := m.writableLocalProvince()
	if err != nil {
		return err
	}

	signedBatch, err := statuslog.ReadBatch(cmd.SignedBatch)
	if err != nil {
		return err
	}

	if err := checkBatchParts(b, &p.log, signedBatch, cmd.Parts); err != nil {
		return err
	}

	onAppended, err := p.checkApproval(b, signedBatch, cmd.Parts, m.latestTime)
	if err != nil {
		return err
	}

	receipt, err := p.appendBatch(b, signedBatch, cmd.Now, m.nationalChain.maxSkew())
	if err != nil {
		return err
	}

	attributions := make(Attributions, len(cmd.Parts))
	for i, part := range cmd.Parts {
		attributions[i] = Attribution{EventCount: part.EventCount, Submitter: submitterAt(cmd.Submitters, i)}
	}

	storeAttributions(b, signedBatch.Digest, attributions...)
	onAppended(receipt) // replaces the attributions if the batch is a proposal
	for _, part := range cmd.Parts {
		receipt.EventCount = part.EventCount
		m.receipts = append(m.receipts, receipt)
		receipt.FirstEvent += part.EventCount
	}

	keyCount, err := idempotencyKeyRetention{maxKeysPerAuthority, m.latestTime}.recordKeys(b, signedBatch, cmd.Parts)
	if err != nil {
		return err
	}

	m.digestChain.extraDecisions = m.digestChain.extraDecisions.text(signedBatch.Authority).number(keyCount)
	return nil
}

func checkBatchParts(b *store.Batch, log *statusLog, signedBatch *statuslog.SignedBatch, parts []BatchPart) error {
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
			log.counting.ignoredLeaves,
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

// idempotencyKeyRetention records idempotency keys and expires them.
type idempotencyKeyRetention struct {
	maxKeys uint64     // per authority
	now     trust.Time // the registry's clock
}

// recordKeys stores the keys of an appended batch, expires old ones, and returns how many of the
// authority's keys are still stored.
func (k idempotencyKeyRetention) recordKeys(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	parts []BatchPart,
) (keyCount uint64, err error) {
	authorityDigest := sm3.Sum([]byte(signedBatch.Authority))
	var queue idempotencyKeyQueue
	if _, err := loadOptional(b, store.IdempotencyQueueKey(authorityDigest), &queue); err != nil {
		return 0, err
	}

	group := idempotencyKeyGroup{UsedAt: k.now}
	firstEvent := uint32(0)
	for _, part := range parts {
		if part.IdempotencyKey != "" {
			digest := idempotencyKeyDigest(signedBatch.Authority, part.IdempotencyKey)
			b.Set(store.IdempotencyRecordKey(digest), encode(idempotencyRecord{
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
		b.Set(store.IdempotencyQueueEntryKey(authorityDigest, queue.NextSerial), encode(group))
		queue.NextSerial++
		queue.KeyCount += uint64(len(group.Keys))
	}

	if err := k.expireKeys(b, authorityDigest, &queue); err != nil {
		return 0, err
	}

	if queue.NextSerial > 0 { // an authority that never used a key has no queue
		b.Set(store.IdempotencyQueueKey(authorityDigest), encode(queue))
	}

	return queue.KeyCount, nil
}

func (k idempotencyKeyRetention) expireKeys(
	b *store.Batch,
	authorityDigest trust.Digest,
	queue *idempotencyKeyQueue,
) error {
	for expiredCount := 0; queue.OldestSerial < queue.NextSerial; {
		groupKey := store.IdempotencyQueueEntryKey(authorityDigest, queue.OldestSerial)
		var oldestGroup idempotencyKeyGroup
		if err := loadRequired(b, groupKey, &oldestGroup); err != nil {
			return err
		}

		if queue.KeyCount <= k.maxKeys { // above the limit, keys are evicted whatever their age
			if expiredCount == maxExpiredPerEntry || oldestGroup.UsedAt+idempotencyKeyLifetime >= k.now {
				return nil
			}

			expiredCount++
		}

		if err := deleteIdempotencyRecords(b, queue.OldestSerial, oldestGroup.Keys); err != nil {
			return err
		}

		b.Delete(groupKey)
		queue.OldestSerial++
		queue.KeyCount -= uint64(len(oldestGroup.Keys))
	}

	return nil
}

// deleteIdempotencyRecords deletes keys unless they were used again, which is possible after the
// log has lost their batch.
func deleteIdempotencyRecords(b *store.Batch, serial uint64, keys []trust.Digest) error {
	for _, d := range keys {
		var record idempotencyRecord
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
