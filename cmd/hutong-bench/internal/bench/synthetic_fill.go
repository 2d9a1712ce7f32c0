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
	leafEvents  = 1000
	tableLeaves = 2000        // one ingestion has the parts or the keys of this many leaves
	selfSigners = issuers - 1 // the last issuer is operated
	scatter     = 1_000_003   // a prime above any number of leaves
)

// place returns the place of the event whose subject is the rank-th smallest. Neighbours are in
// different leaves.
func (g *syntheticLog) place(rank uint64) statuslog.EventRef {
	return statuslog.EventRef{
		Position: uint64(g.positions[rank%g.leaves]),
		Index:    uint32(rank / g.leaves * 143 % leafEvents),
	}
}

// rank is the inverse of place: 7 × 143 = 1 modulo leafEvents.
func (g *syntheticLog) rank(position uint64, index int) uint64 {
	return uint64(index*7%leafEvents)*g.leaves + position*scatter%g.leaves
}

// subject returns the rank-th smallest subject.
func (g *syntheticLog) subject(rank uint64) (s trust.Subject) {
	var random rand.PCG
	random.Seed(rank, rank)
	spacing := math.MaxUint64 / (g.leaves * leafEvents)
	binary.BigEndian.PutUint64(s[:], rank*spacing+random.Uint64()%(spacing/2))
	for at := 8; at < len(s); at += 8 {
		binary.BigEndian.PutUint64(s[at:], random.Uint64())
	}

	return s
}

// generate writes the leaves and the keys of their events as tables of the last level, and then the
// revocations of the fixture's codes.
func (g *syntheticLog) generate(ctx context.Context) error {
	g.positions = make([]uint32, g.leaves)
	for position := range g.leaves {
		g.positions[g.rank(position, 0)] = uint32(position)
	}

	var group errgroup.Group
	tables := func(name string, fill func(from, to uint64, put func(key, value []byte))) {
		group.Go(func() (err error) {
			for from := uint64(0); from < g.leaves && err == nil; from += tableLeaves {
				if err := ctx.Err(); err != nil {
					return err
				}

				err = g.store.Fill(fmt.Sprint(name, from), func(put func(key, value []byte)) {
					fill(from, min(from+tableLeaves, g.leaves), put)
				})
			}

			return err
		})
	}

	tree := statuslog.NewTree()
	b := g.store.NewBulkBatch()
	add := func(s *statuslog.SignedBatch, put func(key, value []byte)) {
		leaf := statuslog.Leaf{Position: tree.Size(), Recorded: s.Time, RawBatch: s.Raw}
		raw := leaf.Marshal()
		s.Number = leaf.Position + 1
		state.StoreLeaf(sample.Code, leaf, raw, s, put)
		b.Set(store.LeafMetadataKey(sample.Code, leaf.Position), state.EncodeLeafMetadata(s, leaf.Position, true))
		tree.Append(raw)
	}

	batch := g.batches()
	tables("leaves-", func(from, to uint64, put func(key, value []byte)) {
		for position := from; position < to; position++ {
			add(batch(position), put)
		}
	})

	tables("events-", g.putKeys)
	if err := group.Wait(); err != nil {
		b.Discard()
		return err
	}

	var events []statuslog.Event
	for i := 0; i < len(g.good); i += revokedEvery { // all are of the first issuer
		e := statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked, Effective: now()}
		e.Subject = statuslog.HandleSubject(g.good[i].handle[:])
		g.revoked[g.good[i]] = true
		b.Set(
			store.EventKey(sample.Code, uint8(e.Kind), e.Subject, g.Issuers[0].Code, g.leaves, uint32(len(events))),
			nil,
		)
		events = append(events, e)
	}

	add(g.sign(0, events), b.Set)
	g.province.Log = registry.LogInfo{Size: tree.Size(), NextPosition: tree.Size(), Root: tree.Root()}
	return b.Commit()
}

func (g *syntheticLog) putKeys(from, to uint64, put func(key, value []byte)) {
	for rank := from * leafEvents; rank < to*leafEvents; rank++ {
		at := g.place(rank)
		put(
			store.EventKey(
				sample.Code,
				uint8(statuslog.KindCredential),
				g.subject(rank),
				g.Issuers[at.Position%selfSigners].Code,
				at.Position,
				at.Index,
			),
			nil,
		)
	}
}

// batches returns a function that makes the batch of a position, which is valid until the next
// call. Signing would take most of the time, so it overwrites the subjects in a signed pattern.
func (g *syntheticLog) batches() func(position uint64) *statuslog.SignedBatch {
	events := make([]statuslog.Event, leafEvents)
	for i := range events {
		events[i] = statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   g.subject(uint64(i)),
			Status:    statuslog.StatusRevoked,
			Effective: now(),
		}
	}

	var patterns [selfSigners]*statuslog.SignedBatch
	for i := range patterns {
		patterns[i] = g.sign(i, events)
	}

	return func(position uint64) *statuslog.SignedBatch {
		s := patterns[position%selfSigners]
		for i := range s.Events {
			const subjectAt = 6 // after the map's header, the kind with its key, the subject's key and its length
			from, _ := s.EventSpan(i)
			subject := g.subject(g.rank(position, i))
			copy(s.Raw[from+subjectAt:], subject[:])
		}

		return s
	}
}

func (g *syntheticLog) sign(issuer int, events []statuslog.Event) *statuslog.SignedBatch {
	a := g.Issuers[issuer]
	b := a.DraftBatch(1, events...)
	b.Time = events[0].Effective
	return must(statuslog.ReadBatch(must(b.Sign(a.StatusKey))))
}
