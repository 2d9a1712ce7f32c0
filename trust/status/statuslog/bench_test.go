package statuslog

import (
	"fmt"
	"testing"
)

func newBatchOfSize(n int) *Batch {
	batch := &Batch{Province: "310000", Authority: "11310000MB2F30373R", Number: 1, Time: monday}
	for i := range n {
		batch.Events = append(batch.Events, Event{
			Kind:             KindCredential,
			Subject:          testSubject(i),
			Status:           StatusRevoked,
			SourceStatusCode: "07",
			Effective:        monday,
		})
	}

	return batch
}

// BenchmarkReadBatch reads and verifies one batch.
func BenchmarkReadBatch(b *testing.B) {
	key := newKey(b)
	for _, n := range []int{1, 64, MaxEvents} {
		raw := mustSign(b, newBatchOfSize(n), key)
		b.Run(fmt.Sprintf("events=%d", n), func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(raw)))
			for b.Loop() {
				s, err := ReadBatch(raw)
				if err != nil {
					b.Fatalf("ReadBatch() = %v, want nil", err)
				}

				if !s.Verify(key.Public()) {
					b.Fatal("Verify() = false, want true")
				}
			}
		})
	}
}

func BenchmarkTreeAppend(b *testing.B) {
	leaf := Leaf{Position: 1, Recorded: monday, RawBatch: make([]byte, 300)}.Marshal()
	tree := NewTree()
	b.ReportAllocs()
	for b.Loop() {
		tree.Append(leaf)
	}
}

func BenchmarkLeafHashOfFullBatch(b *testing.B) {
	leaf := Leaf{Position: 1, Recorded: monday, RawBatch: mustSign(b, newBatchOfSize(MaxEvents), newKey(b))}.Marshal()
	b.SetBytes(int64(len(leaf)))
	for b.Loop() {
		LeafHash(leaf)
	}
}

func BenchmarkFold(b *testing.B) {
	entries := entriesOf(onDay(StatusValid, 1), onDay(StatusSuspended, 5), onDay(StatusValid, 8))
	b.ReportAllocs()
	for b.Loop() {
		if Fold(entries, 9*day).Status != StatusValid {
			b.Fatal("not valid")
		}
	}
}
