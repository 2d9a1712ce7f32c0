package statuslog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// toBeSigned encodes the input of a signature with the library.
func toBeSigned(protected, payload []byte) []byte {
	return encode([]any{"Signature1", protected, []byte(PayloadType), payload})
}

// wrapInEnvelope returns payload with valid headers and a signature of zeros.
func wrapInEnvelope(payload []byte) []byte {
	protected := encode(&protectedHeaders{Algorithm: Algorithm, KeyID: make([]byte, trust.HashSize), Type: PayloadType})
	return encode(&coseSign1{Protected: protected, Payload: payload, Signature: make([]byte, 64)})
}

// edgeCaseBatches returns valid batches with the smallest event, the largest event, each size of
// integer, extensions, and a dispute.
func edgeCaseBatches() (all []*Batch) {
	link := &Link{Province: "440000", Subject: testSubject(2)}
	for _, e := range []Event{
		{Status: StatusRevoked, Effective: 1},
		{Status: StatusOther, Effective: -24, Expires: 24, Reason: "注销", Corrects: &EventRef{}},
		{Kind: KindAffirmation, Status: StatusValid, Effective: 1, Licence: new(testSubject(2))},
		{Status: StatusSuperseded, Effective: 256, Expires: 65536, SourceStatusCode: "7", Successor: link},
		{
			Status:           StatusSuperseded,
			Effective:        minTime,
			Expires:          maxTime,
			Reason:           strings.Repeat("r", MaxReasonBytes),
			SourceStatusCode: strings.Repeat("s", MaxSourceStatusCodeBytes),
			Successor:        link,
			Corrects:         &EventRef{MaxNumber, MaxEvents - 1},
		},
	} {
		e.Kind = max(e.Kind, KindCredential)
		e.Subject = testSubject(1)
		all = append(all, &Batch{Province: "310000", Authority: "A", Number: 1, Time: monday, Events: []Event{e}})
	}

	dispute := DisputeEvent(testSubject(1), true)
	dispute.Effective = monday
	extended := newBatchOfSize(1)
	extended.Extensions = trust.Extensions{"b": {1}, "c": {2, 3}, "aa": {4}}
	return append(all, newBatchOfSize(2), extended,
		&Batch{
			Province:  "310000",
			Authority: DisputeAuthority,
			Number:    1 << 32,
			Time:      monday,
			Operator:  true,
			Events:    []Event{dispute},
		})
}

// assertReadersAgree compares ReadBatch with the general reader, and reports whether they accept raw.
func assertReadersAgree(t *testing.T, raw []byte) bool {
	if len(raw) > MaxBatchBytes {
		return false
	}

	got, err := ReadBatch(raw)
	want, wantErr := decodeSignedBatch(raw)
	if fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("ReadBatch(%x) = %v, the general reader says %v", raw, err, wantErr)
	}

	if err != nil {
		return false
	}

	want.Digest = sm3.Sum(raw)
	want.eventOffsets = got.eventOffsets
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("ReadBatch(%x) = %+v, the general reader says %+v", raw, got, want)
	}

	input := append(signedPrefix(got.protected, got.payload), got.payload...)
	if !bytes.Equal(input, toBeSigned(want.protected, want.payload)) {
		t.Fatalf("the signature of %x has the wrong input", raw)
	}

	for i := range want.Events {
		from, to := got.EventSpan(i)
		e, size, err := ReadEvent(raw[from:])
		if err != nil {
			t.Fatalf("event %d of %x: ReadEvent() = %v, want nil", i, raw, err)
		}

		if size != to-from {
			t.Fatalf("event %d of %x: size = %v, want %v", i, raw, size, to-from)
		}

		if size > MaxEventBytes {
			t.Fatalf("event %d of %x: size = %d, want at most %d", i, raw, size, MaxEventBytes)
		}

		if !reflect.DeepEqual(e, want.Events[i]) {
			t.Fatalf("event %d of %x: ReadEvent() = %+v, want %+v", i, raw, e, want.Events[i])
		}

		if _, _, err := ReadEvent(raw[from : to-1]); err == nil {
			t.Fatalf("ReadEvent accepts event %d of %x without its last byte", i, raw)
		}
	}

	return true
}

func FuzzReadersAgree(f *testing.F) {
	for _, b := range append(edgeCaseBatches(), newFullBatch()) {
		f.Add(encodeBatch(b))
		f.Add(wrapInEnvelope(encodeBatch(b)))
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		assertReadersAgree(t, b)
		assertReadersAgree(t, wrapInEnvelope(b))
	})
}

// forEachMutation calls f with b after each truncation, deletion and bit flip, and with each byte
// taken as a head and made longer.
func forEachMutation(b []byte, f func([]byte)) {
	for i, old := range b {
		f(b[:i])
		edits := [][]byte{
			{}, {0}, {0xf6}, {old + 1}, {old - 1}, {old&0xe0 | 24, old & 31}, {old + 1, 0}, {old + 1, 0, 0},
			{old + 1, 0, 0, 0, 0}, {old, 0},
		}
		for bit := range 8 {
			edits = append(edits, []byte{old ^ 1<<bit})
		}

		for _, edit := range edits {
			f(slices.Concat(b[:i], edit, b[i+1:]))
		}
	}
}

// TestReadersAgree compares the one-pass reader with the general CBOR decoder on valid batches and
// on their mutations. Both must return the same batch or the same error. assertReadersAgree also
// reports whether they accepted the input.
func TestReadersAgree(t *testing.T) {
	for _, b := range edgeCaseBatches() {
		if !assertReadersAgree(t, wrapInEnvelope(encodeBatch(b))) {
			t.Fatalf("both readers reject %+v", b)
		}

		forEachMutation(encodeBatch(b), func(payload []byte) { assertReadersAgree(t, wrapInEnvelope(payload)) })
	}

	forEachMutation(wrapInEnvelope(encodeBatch(newBatchOfSize(1))), func(raw []byte) { assertReadersAgree(t, raw) })
	for n, want := range map[int]bool{0: false, MaxEvents: true, MaxEvents + 1: false} {
		t.Run(fmt.Sprintf("%d events", n), func(t *testing.T) {
			if got := assertReadersAgree(t, wrapInEnvelope(encodeBatch(newBatchOfSize(n)))); got != want {
				t.Errorf("%d events: accepted = %v", n, got)
			}
		})
	}
}

// TestLastByteWrong checks that ReadBatch examines a full batch up to its last byte.
func TestLastByteWrong(t *testing.T) {
	key := newKey(t)
	payload := encodeBatch(newBatchOfSize(MaxEvents))
	good := signUnvalidated(t, payload, key)
	last := len(payload) - 1
	for name, raw := range map[string][]byte{
		"missing":                       good[:len(good)-1],
		"surplus":                       slices.Concat(good, []byte{0}),
		"missing in the payload":        signUnvalidated(t, payload[:last], key),
		"surplus in the payload":        signUnvalidated(t, slices.Concat(payload, []byte{0}), key),
		"not UTF-8 in the payload":      signUnvalidated(t, slices.Concat(payload[:last], []byte{0xff}), key),
		"a control code in the payload": signUnvalidated(t, slices.Concat(payload[:last], []byte{7}), key),
	} {
		t.Run(name, func(t *testing.T) {
			s, err := ReadBatch(raw)
			if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Malformed {
				t.Errorf("ReadBatch() = %v, want %s", err, trust.Malformed)
			}

			if s != nil {
				t.Error("ReadBatch() returned a batch, want nil")
			}
		})
	}

	for _, want := range []bool{true, false} {
		s, err := ReadBatch(good)
		if err != nil {
			t.Fatalf("ReadBatch() = %v, want nil", err)
		}

		if got := s.Verify(key.Public()); got != want {
			t.Errorf("Verify() = %v, want %v", got, want)
		}

		good[len(good)-1] ^= 1
	}
}

// Subjects that differ only in their last two bytes are accepted as distinct, and a repeated event
// among them is still found.
func TestContradictionAmongCollidingSubjects(t *testing.T) {
	for _, n := range []int{3, MaxEvents} {
		t.Run(fmt.Sprintf("%d events", n), func(t *testing.T) {
			b := newBatchOfSize(n)
			for i := range b.Events {
				b.Events[i].Subject = trust.Subject{0xff, 0xff}
				binary.BigEndian.PutUint16(b.Events[i].Subject[30:], uint16(i))
			}

			if err := b.Check(); err != nil {
				t.Fatal(err)
			}

			b.Events[n-1] = b.Events[n-2]
			if r, ok := trust.AsRefusal(b.Check()); !ok || r.Code != trust.Contradiction {
				t.Errorf("%d events: %v, want Contradiction", n, r)
			}
		})
	}
}

func TestReadBatchAllocatesPerBatch(t *testing.T) {
	raw := wrapInEnvelope(encodeBatch(newBatchOfSize(MaxEvents)))
	if n := testing.AllocsPerRun(3, func() { _, _ = ReadBatch(raw) }); n > 16 {
		t.Errorf("%v allocations for %d events, want at most 16", n, MaxEvents)
	}
}

// BenchmarkReaders compares the two readers. Both figures include the rules and the digest.
func BenchmarkReaders(b *testing.B) {
	raw := wrapInEnvelope(encodeBatch(newBatchOfSize(1000)))
	b.Run("general", func(b *testing.B) {
		for b.Loop() {
			_, _ = decodeSignedBatch(raw)
			sm3.Sum(raw)
		}
	})

	b.Run("one-pass", func(b *testing.B) {
		for b.Loop() {
			_, _ = ReadBatch(raw)
		}
	})
}
