package liststore

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const province trust.Province = "310000"

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// newAnchors returns the JSON of count anchors, each with about size bytes that compress to half.
func newAnchors(count, size int) (anchors []string) {
	for i := range count {
		certificate := make([]byte, size/2)
		_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, i))).Read(certificate)
		anchors = append(anchors, fmt.Sprintf(`{"id":"a-%06d","certificate":"%x"}`, i, certificate))
	}

	return anchors
}

func newEnvelope(number int, anchors []string) *dsse.Envelope {
	payload := fmt.Appendf(nil, `{"number":%d,"anchors":[%s],"last":true}`, number, strings.Join(anchors, ","))
	envelope := dsse.New(list.PayloadType, payload)
	envelope.Signatures = []dsse.Signature{{KeyID: "key", Sig: []byte("signature")}}
	return envelope
}

// A testStore is a database in memory that records the failures reported to it.
type testStore struct {
	*store.Store
	failures []error
}

func openStore(t *testing.T) *testStore {
	s := new(testStore)
	s.Store = must(store.Open(store.Config{
		FS:           vfs.NewMem(),
		Dir:          "state",
		Logger:       slog.New(slog.DiscardHandler),
		OnCorruption: func(err error) { s.failures = append(s.failures, err) },
	}))
	t.Cleanup(func() { s.Close() })
	return s
}

// put stores a list, and returns its manifest and the size of the blocks that it added.
func (s *testStore) put(envelope *dsse.Envelope) (_ *Manifest, addedBytes int) {
	split := NewSplit(envelope, must(strictjson.ItemSpans(envelope.Payload, "anchors")), 1234)
	must(0, split.Manifest.Validate())

	view := must(s.View())
	defer view.Close()

	must(0, split.EachMissing(view, province, 32<<10, func(blocks []Block) error {
		b := s.NewBatch()
		for _, block := range blocks {
			b.Set(store.ListBlockKey(province, block.Digest), block.Frame)
			addedBytes += len(block.Frame)
		}

		return b.Commit()
	}))

	return split.Manifest, addedBytes
}

func TestListIsReadBackExactly(t *testing.T) {
	for name, anchors := range map[string][]string{
		"no anchors":                     nil,
		"one anchor":                     newAnchors(1, 1200),
		"a city":                         newAnchors(500, 1200),
		"tiny anchors":                   newAnchors(5000, 2),
		"anchors larger than a block":    newAnchors(3, 3*maxBlockBytes),
		"the same anchor over and again": slices.Repeat(newAnchors(1, 1200), 500),
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t)
			envelope := newEnvelope(1, anchors)
			manifest, _ := s.put(envelope)
			source := NewSource(s.Store, province, manifest)

			joined := must(source.Read())
			if got, want := must(list.Expand(joined)), must(envelope.Marshal()); !bytes.Equal(got, want) {
				t.Errorf("Expand() = %.80q, want %.80q", got, want)
			}

			if got := must(list.Decompress(joined)); got.Digest() != envelope.Digest() {
				t.Errorf("Decompress() has digest %s, want %s", got.Digest(), envelope.Digest())
			}

			wantSize := list.SizeOf(list.Compress(envelope))
			if size, compressed := source.Size(); size != wantSize || compressed != 1234 {
				t.Errorf("Size() = %d, %d, want %d, 1234", size, compressed, wantSize)
			}

			payload := source.Payload
			for i, span := range must(strictjson.ItemSpans(envelope.Payload, "anchors")) {
				got := make([]byte, span.End-span.Start)
				if _, err := payload.ReadAt(got, int64(span.Start)); err != nil || string(got) != anchors[i] {
					t.Fatalf("ReadAt(anchor %d) = %.40q, %v, want %.40q", i, got, err, anchors[i])
				}
			}

			lastByte := int64(len(envelope.Payload) - 1)
			if n, err := payload.ReadAt(make([]byte, 2), lastByte); n != 1 || !errors.Is(err, io.EOF) {
				t.Errorf("ReadAt(past the end) = %d, %v, want 1, EOF", n, err)
			}
		})
	}
}

func TestSuccessiveListsShareBlocks(t *testing.T) {
	const count = 2000
	all := newAnchors(count+1, 1200)
	anchors, added := all[:count], all[count]
	for name, next := range map[string][]string{
		"only the number changes": anchors,
		"an anchor comes first":   slices.Insert(slices.Clone(anchors), 0, added),
		"an anchor is inserted":   slices.Insert(slices.Clone(anchors), count/2, added),
		"an anchor comes last":    all,
		"an anchor is changed":    slices.Replace(slices.Clone(anchors), count/2, count/2+1, added),
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t)
			_, firstBytes := s.put(newEnvelope(9, anchors))
			if _, addedBytes := s.put(newEnvelope(10, next)); addedBytes > firstBytes/25 {
				t.Errorf("the second list adds %d bytes to %d, want at most 4%%", addedBytes, firstBytes)
			}
		})
	}
}

// A verdict decompresses one block, whichever anchor it needs.
func TestNoAnchorSpansTwoBlocks(t *testing.T) {
	for name, anchors := range map[string][]string{
		"SM2 certificates":   newAnchors(500, 1200),
		"large certificates": newAnchors(100, 20_000),
	} {
		payload := newEnvelope(1, anchors).Payload
		spans := must(strictjson.ItemSpans(payload, "anchors"))
		for _, end := range findBlockEnds(payload, spans) {
			if slices.ContainsFunc(spans, func(s strictjson.Span) bool { return s.Start < end && end < s.End }) {
				t.Errorf("%s: a block ends inside an anchor, at %d", name, end)
			}
		}
	}
}

func TestBadBlockIsReported(t *testing.T) {
	for name, corrupt := range map[string]func(b *store.Batch, key, otherKey []byte){
		"missing":   func(b *store.Batch, key, _ []byte) { b.Delete(key) },
		"truncated": func(b *store.Batch, key, _ []byte) { b.Set(key, must(b.Load(key))[:100]) },
		"replaced":  func(b *store.Batch, key, otherKey []byte) { b.Set(key, must(b.Load(otherKey))) },
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t)
			manifest, _ := s.put(newEnvelope(1, newAnchors(100, 1200)))
			keyOf := func(i int) []byte { return store.ListBlockKey(province, manifest.Blocks[i].Digest) }
			b := s.NewBatch()
			corrupt(b, keyOf(1), keyOf(2))
			must(0, b.Commit())

			payload := NewSource(s.Store, province, manifest).Payload
			if _, err := payload.ReadAt(make([]byte, 10), 0); err != nil || len(s.failures) > 0 {
				t.Fatalf("ReadAt(an intact block) = %v and reports %v, want no error", err, s.failures)
			}

			_, err := payload.ReadAt(make([]byte, 10), int64(manifest.startOf(1)))
			if !disk.IsCorrupt(err) || len(s.failures) != 1 {
				t.Errorf("ReadAt(the bad block) = %v and reports %v, want one CorruptionError", err, s.failures)
			}
		})
	}
}

// A request that is running when the node shuts down can finish, and a later read is not mistaken
// for corruption.
func TestReadAfterClose(t *testing.T) {
	s := openStore(t)
	manifest, _ := s.put(newEnvelope(1, nil))
	source := NewSource(s.Store, province, manifest)
	view := must(s.View())
	must(0, s.Close())
	if _, err := source.Read(); err != nil {
		t.Errorf("Read() with an open view = %v, want nil", err)
	}

	must(0, view.Close())
	if _, err := source.Read(); !errors.Is(err, store.ErrClosed) || len(s.failures) > 0 {
		t.Errorf("Read() = %v and reports %v, want ErrClosed and no report", err, s.failures)
	}
}

func TestInvalidManifests(t *testing.T) {
	for name, blocks := range map[string][]BlockRef{
		"no blocks":          nil,
		"an empty block":     {{End: 10}, {End: 10}},
		"descending ends":    {{End: 10}, {End: 5}},
		"an oversized block": {{End: maxBlockBytes + 1}},
	} {
		if err := (&Manifest{Blocks: blocks}).Validate(); err == nil {
			t.Errorf("Validate(%s) = nil, want an error", name)
		}
	}
}
