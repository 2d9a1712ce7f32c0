package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// numberedSubject returns a subject that starts with 24 zeros.
func numberedSubject(n uint64) (s trust.Subject) {
	binary.BigEndian.PutUint64(s[24:], n)
	return s
}

// collidingSubjects have the same key. A search of about 2²⁴ hashes found them.
var collidingSubjects = [2]trust.Subject{numberedSubject(0x873ce8a35af2), numberedSubject(0xb066ad3f6ca5)}

// revoke appends a batch whose events have different lengths, and returns it.
func (r *replicas) revoke(subjects ...trust.Subject) *statuslog.SignedBatch {
	r.t.Helper()
	events := make([]statuslog.Event, len(subjects))
	for i, s := range subjects {
		events[i] = consensustest.Revocation("")
		events[i].Subject = s
		events[i].Reason = strings.Repeat("r", i%(statuslog.MaxReasonBytes+1))
		events[i].Effective -= trust.Time(i) // a batch may repeat a subject only with another time
	}

	signed := r.world.Provinces[consensustest.LocalProvince].SignBatch(
		r.all[0].View().Provinces[consensustest.LocalProvince].Log.NextPosition+1,
		events...,
	)
	r.apply(&AppendBatches{Now: later, Batches: [][]byte{signed}})
	return consensustest.Must(statuslog.ReadBatch(signed))
}

func (r *replicas) openView() (*store.View, *registry.Province) {
	v := consensustest.Must(r.all[0].store.View())
	r.t.Cleanup(func() { v.Close() })
	return v, r.all[0].View().Provinces[consensustest.LocalProvince]
}

type partReadCounter struct {
	store.Reader
	reads int
}

func (c *partReadCounter) WithValue(key []byte, f func([]byte) error) error {
	c.reads++
	return c.Reader.WithValue(key, f)
}

// A leaf is stored in parts of eventsPerPart events. Batches of various sizes revoke subjects that
// share their first 24 bytes. Each leaf reads back unchanged, each lookup reads one part and finds
// only its event, and a scan returns the subjects in order.
func TestLeavesInParts(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	var all []trust.Subject
	for _, size := range []int{1, eventsPerPart - 1, eventsPerPart, eventsPerPart + 1, statuslog.MaxEvents} {
		for range size {
			all = append(all, numberedSubject(uint64(len(all)+1)))
		}

		s := r.revoke(all[len(all)-size:]...)
		v, p := r.openView()
		leaf := statuslog.Leaf{Position: p.Log.NextPosition - 1, Recorded: later, RawBatch: s.Raw}
		if got, err := RawLeaf(v, p.Code, leaf.Position); err != nil || !bytes.Equal(got, leaf.Marshal()) {
			t.Errorf("RawLeaf(%d events) = %d bytes, %v, want it unchanged", size, len(got), err)
		}

		for _, want := range s.Entries(leaf.Position, later) {
			c := &partReadCounter{Reader: v}
			var got []statuslog.Entry
			lower, upper := store.AuthorityEventRange(p.Code, uint8(want.Kind), want.Subject, want.Authority)
			err := c.Scan(lower, upper, func(key, _ []byte) error {
				e, _, err := visibleEvent(c, p, key)
				got = append(got, e)
				return err
			})
			if err != nil {
				t.Fatalf("visibleEvent(%v) = %v, want nil", want.Ref, err)
			}

			if !reflect.DeepEqual(got, []statuslog.Entry{want}) {
				t.Fatalf("visibleEvent() = %+v, want %+v", got, want)
			}

			if c.reads != 1 {
				t.Fatalf("visibleEvent(%v) read %d parts, want 1", want.Ref, c.reads)
			}
		}
	}

	v, p := r.openView()
	var got []trust.Subject
	err := EachSubject(v, p, statuslog.KindCredential, all[100], func(s trust.Subject, _ []statuslog.Entry) error {
		got = append(got, s)
		return nil
	})
	want := append(all[100:], consensustest.Revocation("stays").Subject) // the subject of the initial batch
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("EachSubject() = %d subjects, %v, want %d in order", len(got), err, len(want))
	}
}

// Extensions follow the last event of a batch, so they belong to its last part.
func TestPartsKeepExtensions(t *testing.T) {
	for _, size := range []int{1, eventsPerPart, eventsPerPart + 1} {
		t.Run(fmt.Sprintf("%d events", size), func(t *testing.T) {
			r := newReplicaWithOneBatch(t)
			local := r.world.Provinces[consensustest.LocalProvince]
			b := statuslog.Batch{
				Province:   local.Code,
				Authority:  consensustest.Police,
				Number:     r.all[0].View().Provinces[local.Code].Log.NextPosition + 1,
				Time:       r.world.Now(),
				Extensions: trust.Extensions{"x": bytes.Repeat([]byte{7}, trust.MaxExtensionValueBytes)},
			}
			for i := range size {
				b.Events = append(b.Events, consensustest.Revocation(fmt.Sprint(size, "-", i)))
			}

			signed := consensustest.Must(b.Sign(local.Authorities[0].StatusKey))
			r.apply(&AppendBatches{Now: later, Batches: [][]byte{signed}})
			v, p := r.openView()
			leaf := statuslog.Leaf{Position: p.Log.NextPosition - 1, Recorded: later, RawBatch: signed}
			if got, err := RawLeaf(v, p.Code, leaf.Position); err != nil || !bytes.Equal(got, leaf.Marshal()) {
				t.Errorf("RawLeaf(%d events) = %d bytes, %v, want it unchanged", size, len(got), err)
			}

			last := b.Events[size-1]
			got, err := Events(v, p, anyAuthority, last.Kind, last.Subject)
			if err != nil {
				t.Fatalf("Events() = %v, want nil", err)
			}

			if len(got) != 1 {
				t.Fatalf("number of events = %d, want 1", len(got))
			}

			if got[0].Event != last {
				t.Errorf("last event = %+v, want %+v", got[0].Event, last)
			}
		})
	}
}

// Two subjects whose database keys collide keep separate histories, in lookups and in scans.
func TestSubjectsWithOneKey(t *testing.T) {
	const kind = statuslog.KindCredential
	if !bytes.Equal(store.EventPrefix("", 1, collidingSubjects[0]), store.EventPrefix("", 1, collidingSubjects[1])) {
		t.Fatal("the twins have different keys")
	}

	r := newReplicaWithOneBatch(t)
	var want [2][]statuslog.Entry
	for step, revoked := range []int{1, 0, 1} {
		want[revoked] = append(want[revoked], r.revoke(collidingSubjects[revoked]).Entries(uint64(step+1), later)...)
		v, p := r.openView()
		scanned := map[trust.Subject][]statuslog.Entry{}
		err := EachSubject(v, p, kind, trust.Subject{}, func(s trust.Subject, entries []statuslog.Entry) error {
			scanned[s] = slices.Clone(entries)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}

		for i, s := range collidingSubjects {
			for name, got := range map[string][]statuslog.Entry{
				"one authority":   consensustest.Must(Events(v, p, consensustest.Police, kind, s)),
				"all authorities": consensustest.Must(Events(v, p, anyAuthority, kind, s)),
				"a scan":          scanned[s],
			} {
				if !slices.Equal(got, want[i]) {
					t.Errorf("step %d: the events of twin %d for %s = %+v, want %+v", step, i, name, got, want[i])
				}
			}
		}
	}
}

// A lookup reads only the start and the end of a long history. The missing part in its middle
// would be an error.
func TestLongHistoryIsNotRead(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	r.revoke(slices.Repeat([]trust.Subject{numberedSubject(1)}, statuslog.MaxHistory)...)
	v, p := r.openView()
	got, err := Events(v, p, anyAuthority, statuslog.KindCredential, numberedSubject(1))
	if err != nil || len(got) != statuslog.MaxHistory {
		t.Fatalf("Events() = %d events, %v, want %d", len(got), err, statuslog.MaxHistory)
	}

	r.revoke(slices.Repeat([]trust.Subject{numberedSubject(1)}, 3*eventsPerPart)...)
	b := r.all[0].store.NewBatch()
	b.Delete(store.LeafPartKey(consensustest.LocalProvince, p.Log.NextPosition, 1))
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	v, p = r.openView()
	for name, authority := range map[string]string{
		"all authorities": "",
		"one authority":   consensustest.Police,
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Events(v, p, authority, statuslog.KindCredential, numberedSubject(1))
			if err != nil {
				t.Fatalf("Events() = %v, want nil", err)
			}

			if len(got) != 2 {
				t.Fatalf("Events() = %d events, want an overflow and the last event", len(got))
			}

			if statuslog.HistoryLength(got) <= statuslog.MaxHistory {
				t.Errorf("HistoryLength() = %v, want more than %v",
					statuslog.HistoryLength(got), statuslog.MaxHistory)
			}

			if !statuslog.Fold(got, later).IsFinal {
				t.Error("Fold().IsFinal = false, want true")
			}
		})
	}
}

// A lost part must not turn a revoked credential into one without events, or yield a shorter leaf.
func TestMissingPartIsAnError(t *testing.T) {
	const newLeafIndex = 1
	var subjects []trust.Subject
	for i := range uint64(3 * eventsPerPart) {
		subjects = append(subjects, numberedSubject(i+1))
	}

	for n := range uint8(3) {
		t.Run(fmt.Sprintf("part %d", n), func(t *testing.T) {
			r := newReplicaWithOneBatch(t)
			r.revoke(subjects...)
			b := r.all[0].store.NewBatch()
			b.Delete(store.LeafPartKey(consensustest.LocalProvince, newLeafIndex, n))
			if err := b.Commit(); err != nil {
				t.Fatal(err)
			}

			v, p := r.openView()
			_, lookupErr := Events(v, p, anyAuthority, statuslog.KindCredential, subjects[n*eventsPerPart])
			if _, err := RawLeaf(v, p.Code, newLeafIndex); err == nil || lookupErr == nil {
				t.Errorf("without part %d: RawLeaf() = %v, Events() = %v, want errors", n, err, lookupErr)
			}
		})
	}
}

func FuzzReadPart(f *testing.F) {
	signed := consensustest.NewWorld().Provinces[consensustest.LocalProvince].SignBatch(
		1,
		consensustest.Revocation("a"),
		consensustest.Revocation("b"),
	)
	leaf := statuslog.Leaf{Recorded: later, RawBatch: signed}
	StoreLeaf("", leaf, leaf.Marshal(), consensustest.Must(statuslog.ReadBatch(signed)), func(_, value []byte) {
		f.Add(value, uint32(1))
	})

	f.Fuzz(func(t *testing.T, value []byte, index uint32) {
		if p, err := parseLeafPart(value); err == nil {
			e, err := p.parseEntry(statuslog.EventRef{Index: index})
			if err == nil && !bytes.Contains(p.leafBytes, e.Subject[:]) {
				t.Errorf("parseEntry() = subject %s, which the part is missing", e.Subject)
			}
		}
	})
}

// A scan that skipped a leaf would miss its revocations. A missing last leaf is not skipped: it
// ends the scan early, which callers detect by counting.
func TestMissingLeafMetadataIsAnError(t *testing.T) {
	for index := range uint64(2) {
		t.Run(fmt.Sprintf("leaf %d", index), func(t *testing.T) {
			const replicaCount, extraBatches = 1, 2
			r := newReplicas(t, replicaCount, extraBatches)
			b := r.all[0].store.NewBatch()
			b.Delete(store.LeafMetadataKey(consensustest.LocalProvince, index))
			if err := b.Commit(); err != nil {
				t.Fatal(err)
			}

			v, p := r.openView()
			if EachLeaf(v, p.Code, 0, p.Log.Size, func([]byte) error { return nil }) == nil {
				t.Errorf("EachLeaf() without the metadata of leaf %d succeeds, want an error", index)
			}
		})
	}
}
