package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	eventsPerLeaf   = 1000
	leavesPerTable  = 2000               // one ingestion has the parts or the keys of this many leaves
	selfSignerCount = fixtureIssuers - 1 // the last issuer is operated
	scatterPrime    = 1_000_003          // larger than any number of leaves
)

// eventRef returns the location of the event whose subject is the rank-th smallest. Events with
// adjacent ranks are in different leaves.
func (l *syntheticLog) eventRef(rank uint64) statuslog.EventRef {
	return statuslog.EventRef{
		Position: uint64(l.positions[rank%l.leafCount]),
		Index:    uint32(rank / l.leafCount * 143 % eventsPerLeaf),
	}
}

// rank is the inverse of eventRef, because 7 × 143 = 1 modulo eventsPerLeaf.
func (l *syntheticLog) rank(position uint64, index int) uint64 {
	return uint64(index*7%eventsPerLeaf)*l.leafCount + position*scatterPrime%l.leafCount
}

// subject returns the rank-th smallest subject.
func (l *syntheticLog) subject(rank uint64) (s trust.Subject) {
	var random rand.PCG
	random.Seed(rank, rank)
	spacing := math.MaxUint64 / (l.leafCount * eventsPerLeaf)
	binary.BigEndian.PutUint64(s[:], rank*spacing+random.Uint64()%(spacing/2))
	for offset := 8; offset < len(s); offset += 8 {
		binary.BigEndian.PutUint64(s[offset:], random.Uint64())
	}

	return s
}

// generate writes the leaves and the keys of their events as tables of the last level, and then the
// revocations of the fixture's codes.
func (l *syntheticLog) generate(ctx context.Context) error {
	l.positions = make([]uint32, l.leafCount)
	for position := range l.leafCount {
		l.positions[l.rank(position, 0)] = uint32(position)
	}

	var group errgroup.Group
	writeTables := func(name string, fill func(from, to uint64, put func(key, value []byte))) {
		group.Go(func() (err error) {
			for from := uint64(0); from < l.leafCount && err == nil; from += leavesPerTable {
				if err := ctx.Err(); err != nil {
					return err
				}

				err = l.store.IngestSorted(fmt.Sprint(name, from), func(put func(key, value []byte)) {
					fill(from, min(from+leavesPerTable, l.leafCount), put)
				})
			}

			return err
		})
	}

	tree := statuslog.NewTree()
	storeBatch := l.store.NewBulkBatch()
	addLeaf := func(s *statuslog.SignedBatch, put func(key, value []byte)) {
		leaf := statuslog.Leaf{Position: tree.Size(), Recorded: s.Time, RawBatch: s.Raw}
		raw := leaf.Marshal()
		s.Number = leaf.Position + 1
		state.StoreLeaf(sample.Code, leaf, raw, s, put)
		storeBatch.Set(
			store.LeafMetadataKey(sample.Code, leaf.Position),
			state.EncodeLeafMetadata(s, leaf.Position, true),
		)
		tree.Append(raw)
	}

	batchAt := l.newBatchGenerator()
	writeTables("leaves-", func(from, to uint64, put func(key, value []byte)) {
		for position := from; position < to; position++ {
			addLeaf(batchAt(position), put)
		}
	})

	writeTables("events-", l.putEventKeys)
	if err := group.Wait(); err != nil {
		storeBatch.Discard()
		return err
	}

	var events []statuslog.Event
	for i := 0; i < len(l.validCodes); i += revokedEvery { // all these codes are from the first issuer
		e := statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked, Effective: now()}
		e.Subject = statuslog.HandleSubject(l.validCodes[i].handle[:])
		l.revokedCodes[l.validCodes[i]] = true
		storeBatch.Set(
			store.EventKey(sample.Code, uint8(e.Kind), e.Subject, l.Issuers[0].Code, l.leafCount, uint32(len(events))),
			nil,
		)
		events = append(events, e)
	}

	addLeaf(l.signBatch(0, events), storeBatch.Set)
	l.province.Log = registry.LogInfo{Size: tree.Size(), NextPosition: tree.Size(), Root: tree.Root()}
	return storeBatch.Commit()
}

func (l *syntheticLog) putEventKeys(from, to uint64, put func(key, value []byte)) {
	for rank := from * eventsPerLeaf; rank < to*eventsPerLeaf; rank++ {
		ref := l.eventRef(rank)
		put(
			store.EventKey(
				sample.Code,
				uint8(statuslog.KindCredential),
				l.subject(rank),
				l.Issuers[ref.Position%selfSignerCount].Code,
				ref.Position,
				ref.Index,
			),
			nil,
		)
	}
}

// newBatchGenerator returns a function that makes the batch of a position, which is valid until the
// next call. Signing would take most of the time, so the function overwrites the subjects in a
// signed template.
func (l *syntheticLog) newBatchGenerator() func(position uint64) *statuslog.SignedBatch {
	events := make([]statuslog.Event, eventsPerLeaf)
	for i := range events {
		events[i] = statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   l.subject(uint64(i)),
			Status:    statuslog.StatusRevoked,
			Effective: now(),
		}
	}

	var templates [selfSignerCount]*statuslog.SignedBatch
	for i := range templates {
		templates[i] = l.signBatch(i, events)
	}

	return func(position uint64) *statuslog.SignedBatch {
		s := templates[position%selfSignerCount]
		for i := range s.Events {
			const subjectOffset = 6 // after the map's header, the kind with its key, the subject's key and its length
			eventOffset, _ := s.EventSpan(i)
			subject := l.subject(l.rank(position, i))
			copy(s.Raw[eventOffset+subjectOffset:], subject[:])
		}

		return s
	}
}

func (l *syntheticLog) signBatch(issuerIndex int, events []statuslog.Event) *statuslog.SignedBatch {
	a := l.Issuers[issuerIndex]
	b := a.DraftBatch(1, events...)
	b.Time = events[0].Effective
	return must(statuslog.ReadBatch(must(b.Sign(a.StatusKey))))
}
