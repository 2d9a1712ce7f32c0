//go:build integration

package changes

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A countingStore counts the values that are read.
type countingStore struct {
	store.Reader
	values map[string][]byte
	keys   []string // sorted
	reads  int
}

func (s *countingStore) Load(key []byte) ([]byte, error) {
	s.reads++
	return s.values[string(key)], nil
}

func (s *countingStore) Scan(lower, upper []byte, f func(key, value []byte) error) error {
	from, _ := slices.BinarySearch(s.keys, string(lower))
	to, _ := slices.BinarySearch(s.keys, string(upper))
	for _, key := range s.keys[from:to] {
		s.reads++
		if err := f([]byte(key), s.values[key]); err != nil {
			return err
		}
	}

	return nil
}

const oldLeaves = 30_000

// newExaminerWithLongLog has one revocation a day until yesterday, at the even positions. The authority is A.
func newExaminerWithLongLog() (*memberExaminer, *countingStore, trust.KeyID) {
	event := trusttest.Event(trusttest.Handle{1}, statuslog.StatusRevoked)
	batch := statuslog.Batch{Province: shanghai, Authority: "A", Number: 1, Time: 1, Events: []statuslog.Event{event}}
	signed := trusttest.Must(statuslog.ReadBatch(trusttest.Must(batch.Sign(trusttest.NewKey()))))

	db := &countingStore{values: map[string][]byte{}}
	put := func(key, value []byte) { db.values[string(key)] = slices.Clone(value) }
	for index := range uint64(oldLeaves) {
		leaf := statuslog.Leaf{Position: 2 * index, Recorded: trust.Time(index+1) * day, RawBatch: signed.Raw}
		state.StoreLeaf(shanghai, leaf, leaf.Marshal(), signed, put)
		put(store.LeafMetadataKey(shanghai, index), state.EncodeLeafMetadata(signed, leaf.Position, true))
	}

	db.keys = slices.Sorted(maps.Keys(db.values))

	p := &registry.Province{Code: shanghai, Entry: &national.Province{Epoch: 1}}
	p.Log.Size = oldLeaves

	return &memberExaminer{
		memberRecord: new(memberRecord),
		db:           db,
		member:       p,
		now:          (oldLeaves + 1) * day,
	}, db, signed.KeyID
}

// Counting the leaves that a new list invalidates reads little more than those leaves. The log has
// oldLeaves leaves at the even positions, all signed by one key. old and next are the positions at which
// the two lists end that key; nil means never.
func TestNewListReadsOnlyWhatItCloses(t *testing.T) {
	examiner, db, key := newExaminerWithLongLog()
	signersUntil := func(end *uint64) *list.Signers {
		a := list.AuthoritySigners{Code: "A", Keys: []list.KeySpan{{ID: key, Until: end}}}
		return &list.Signers{Province: shanghai, Authorities: []list.AuthoritySigners{a}}
	}

	for _, c := range []struct {
		name           string
		old, next      *uint64
		want, maxReads int
	}{
		{name: "a renewal", want: 0, maxReads: 0},
		{name: "a renewal after a theft", old: new(uint64(5)), next: new(uint64(5)), want: 0, maxReads: 0},
		{name: "a recent theft", next: new(uint64(2*oldLeaves - 6)), want: 3, maxReads: 40},
		{name: "an old theft", next: new(uint64(1)), want: oldLeaves - 1, maxReads: oldLeaves + 40},
	} {
		db.reads = 0
		change := newStatusKeyChange(signersUntil(c.old), signersUntil(c.next))
		got, _, err := examiner.countInvalidatedLeaves(t.Context(), change)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		if got != c.want {
			t.Errorf("%s: invalidated leaves = %d, want %d", c.name, got, c.want)
		}

		if db.reads > c.maxReads {
			t.Errorf("%s: reads = %d, want at most %d", c.name, db.reads, c.maxReads)
		}
	}
}

// The log has one revocation a day for oldLeaves days. Counting those of the recent days must skip most of
// it.
func TestOldRevocationsAreNotRead(t *testing.T) {
	examiner, db, _ := newExaminerWithLongLog()
	for examiner.Log.hasUnreadLeaves(examiner.member) {
		if err := examiner.examineNextLeaves(); err != nil {
			t.Fatal(err)
		}
	}

	want := slices.Repeat([]uint64{1}, baselineDays+1)
	if !slices.Equal(examiner.Log.Days, want) {
		t.Errorf("daily counts = %v, want %v", examiner.Log.Days, want)
	}

	if db.reads > oldLeaves/2 {
		t.Errorf("reads = %d, want at most %d", db.reads, oldLeaves/2)
	}
}

// For random changes of status keys, no leaf before the first changed position becomes invalid.
func TestNothingIsClosedBeforeFirstDifference(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	randomSpans := func() (all []list.KeySpan) {
		for range random.IntN(4) {
			span := list.KeySpan{ID: trust.KeyID{byte(random.IntN(2))}, From: random.Uint64N(6)}
			if random.IntN(2) == 0 {
				span.Until = new(span.From + random.Uint64N(6))
			}

			all = append(all, span)
		}

		return all
	}

	randomSigners := func() *list.Signers {
		a := list.AuthoritySigners{Code: "A", OperatorMaySign: random.IntN(2) == 0, Keys: randomSpans()}
		if random.IntN(8) == 0 {
			a.Code = "B"
		}

		return &list.Signers{Province: shanghai, OperatorKeys: randomSpans(), Authorities: []list.AuthoritySigners{a}}
	}

	for range 3000 {
		old := randomSigners()
		next := randomSigners()
		c := newStatusKeyChange(old, next)
		for position := range min(c.firstChangedPosition, 12) {
			for n := range byte(4) {
				m := statuslog.LeafMeta{Position: position, Province: shanghai, Authority: "A"}
				m.KeyID[0] = n % 2
				m.Operator = n >= 2
				if c.invalidatesLeaf(m) {
					t.Fatalf("FirstSignerDifference(%+v, %+v) = %d, but %+v is closed",
						old, next, c.firstChangedPosition, m)
				}
			}
		}
	}
}
