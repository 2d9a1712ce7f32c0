//go:build release

package benchmarks

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	revokedEvery    = 16 // every 16th code of the fixture is revoked in a synthetic log
	eventsPerLeaf   = 1000
	leavesPerTable  = 2000               // one ingestion has the parts or the keys of this many leaves
	selfSignerCount = fixtureIssuers - 1 // the last issuer is operated
	scatterPrime    = 1_000_003          // larger than any number of leaves
)

// A syntheticLog is a fully compacted store of generated events, with revocations of some of the
// fixture's codes on top. Verdicts read credential events from it with the registry's own
// functions. Lists, heads and certificate events still come from the registry.
type syntheticLog struct {
	*fixture
	dir          string
	view         *store.View
	revokedCodes map[*document]bool

	province  registry.Province // the fixture's province, with the extent of this log
	leafCount uint64            // number of generated leaves
	positions []uint32          // see eventRef
}

// newSyntheticLog generates a log that stays open until tb ends. It rounds eventCount up to whole
// leaves.
func newSyntheticLog(tb testing.TB, f *fixture, eventCount int) *syntheticLog {
	l := &syntheticLog{
		fixture:      f,
		dir:          tb.TempDir(),
		revokedCodes: map[*document]bool{},
		province:     *f.Registry.View().Provinces[sample.Code],
		leafCount:    uint64(eventCount+eventsPerLeaf-1) / eventsPerLeaf,
	}

	l.positions = make([]uint32, l.leafCount)
	for position := range l.leafCount {
		l.positions[l.rank(position, 0)] = uint32(position)
	}

	cfg := store.Config{Dir: l.dir, Logger: slog.New(slog.DiscardHandler)}
	newStore := trusttest.Must(store.Open(cfg))
	if err := l.generate(newStore); err != nil {
		tb.Fatal(err)
	}

	// Reopen the store, because it sizes its cache when it opens.
	if err := newStore.Close(); err != nil {
		tb.Fatal(err)
	}

	filledStore := trusttest.Must(store.Open(cfg))
	closeAtEnd(tb, filledStore.Close)
	l.view = trusttest.Must(filledStore.View())
	closeAtEnd(tb, l.view.Close)
	return l
}

// eventCount returns the number of generated events.
func (l *syntheticLog) eventCount() uint64 { return l.leafCount * eventsPerLeaf }

// verify judges a code and checks the verdict against the synthetic log.
func (l *syntheticLog) verify(code *document) error {
	tx := l.Registry.ReadTx()
	defer tx.Close()

	c := trusttest.Must(qrcode.Decode(code.text))
	v := verdict.Judge(tx.View, syntheticTx{tx, l}, c, verdict.Input{Now: now()})
	if l.revokedCodes[code] {
		return expectRevoked(v)
	}

	return expectValid(v)
}

// A syntheticTx is a ReadTx whose credential events come from a synthetic log.
type syntheticTx struct {
	*consensus.ReadTx
	log *syntheticLog
}

// Events implements registry.StatusReader.
func (t syntheticTx) Events(
	province trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	if kind != statuslog.KindCredential && kind != statuslog.KindDispute {
		return t.ReadTx.Events(province, authority, kind, subject)
	}

	return state.Events(t.log.view, &t.log.province, authority, kind, subject)
}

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
	spacing := math.MaxUint64 / l.eventCount()
	binary.BigEndian.PutUint64(s[:], rank*spacing+random.Uint64()%(spacing/2))
	for offset := 8; offset < len(s); offset += 8 {
		binary.BigEndian.PutUint64(s[offset:], random.Uint64())
	}

	return s
}

// generate writes the leaves and the keys of their events as tables of the last level, and then the
// revocations of the fixture's codes.
func (l *syntheticLog) generate(db *store.Store) error {
	tree := statuslog.NewTree()
	writes := db.NewBulkBatch()
	addLeaf := func(batch *statuslog.SignedBatch, put func(key, value []byte)) {
		leaf := statuslog.Leaf{Position: tree.Size(), Recorded: batch.Time, RawBatch: batch.Raw}
		raw := leaf.Marshal()
		batch.Number = leaf.Position + 1
		state.StoreLeaf(sample.Code, leaf, raw, batch, put)

		metadata := state.EncodeLeafMetadata(batch, leaf.Position, true)
		writes.Set(store.LeafMetadataKey(sample.Code, leaf.Position), metadata)
		tree.Append(raw)
	}

	batchAt := l.newBatchGenerator()
	putLeaves := func(from, to uint64, put func(key, value []byte)) {
		for position := from; position < to; position++ {
			addLeaf(batchAt(position), put)
		}
	}

	var group errgroup.Group
	group.Go(func() error { return l.ingestTables(db, "leaves-", putLeaves) })
	group.Go(func() error { return l.ingestTables(db, "events-", l.putEventKeys) })
	if err := group.Wait(); err != nil {
		writes.Discard()
		return err
	}

	var events []statuslog.Event
	for i := 0; i < len(l.validCodes); i += revokedEvery { // all these codes are from the first issuer
		code := l.validCodes[i]
		l.revokedCodes[code] = true

		subject := statuslog.HandleSubject(code.handle[:])
		ref := statuslog.EventRef{Position: l.leafCount, Index: uint32(len(events))}
		writes.Set(credentialEventKey(l.Issuers[0], subject, ref), nil)
		events = append(events, newSubjectRevocation(subject))
	}

	addLeaf(signSyntheticBatch(l.Issuers[0], events), writes.Set)
	l.province.Log = registry.LogInfo{Size: tree.Size(), NextPosition: tree.Size(), Root: tree.Root()}
	return writes.Commit()
}

// ingestTables calls fill for consecutive ranges of leaves, and makes each range a table.
func (l *syntheticLog) ingestTables(
	db *store.Store,
	namePrefix string,
	fill func(from, to uint64, put func(key, value []byte)),
) error {
	for from := uint64(0); from < l.leafCount; from += leavesPerTable {
		err := db.IngestSorted(fmt.Sprint(namePrefix, from), func(put func(key, value []byte)) {
			fill(from, min(from+leavesPerTable, l.leafCount), put)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

func (l *syntheticLog) putEventKeys(from, to uint64, put func(key, value []byte)) {
	for rank := from * eventsPerLeaf; rank < to*eventsPerLeaf; rank++ {
		ref := l.eventRef(rank)
		put(credentialEventKey(l.Issuers[ref.Position%selfSignerCount], l.subject(rank), ref), nil)
	}
}

func credentialEventKey(issuer *trusttest.Authority, subject trust.Subject, ref statuslog.EventRef) []byte {
	return store.EventKey(sample.Code, uint8(statuslog.KindCredential), subject, issuer.Code, ref.Position, ref.Index)
}

func newSubjectRevocation(subject trust.Subject) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   subject,
		Status:    statuslog.StatusRevoked,
		Effective: now(),
	}
}

// newBatchGenerator returns a function that makes the batch of a position, which is valid until the
// next call. Signing would take most of the time, so the function overwrites the subjects in a
// signed template.
func (l *syntheticLog) newBatchGenerator() func(position uint64) *statuslog.SignedBatch {
	events := make([]statuslog.Event, eventsPerLeaf)
	for i := range events {
		events[i] = newSubjectRevocation(l.subject(uint64(i)))
	}

	var templates [selfSignerCount]*statuslog.SignedBatch
	for i := range templates {
		templates[i] = signSyntheticBatch(l.Issuers[i], events)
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

func signSyntheticBatch(issuer *trusttest.Authority, events []statuslog.Event) *statuslog.SignedBatch {
	batch := issuer.DraftBatch(1, events...)
	batch.Time = events[0].Effective
	return trusttest.Must(statuslog.ReadBatch(trusttest.Must(batch.Sign(issuer.StatusKey))))
}
