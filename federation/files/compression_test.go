package files

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"
	"testing/iotest"

	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/progress"
)

func TestWhichFilesAreCompressed(t *testing.T) {
	zeros, noise := make([]byte, 20_000), make([]byte, 20_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for name, test := range map[string]struct {
		file mirrorfile.FileName
		raw  []byte
		want bool
	}{
		"a subtree of leaves":        {mirrorfile.FileName{Kind: mirrorfile.KindSubtree}, zeros, true},
		"a subtree of roots":         {mirrorfile.FileName{Kind: mirrorfile.KindSubtree}, noise, false},
		"a delta with a batch":       {mirrorfile.FileName{Kind: mirrorfile.KindDelta}, zeros, true},
		"a delta with a revocation":  {mirrorfile.FileName{Kind: mirrorfile.KindDelta}, zeros[:700], false},
		"a document, which has gzip": {mirrorfile.FileName{Kind: mirrorfile.KindDocument}, zeros, false},
	} {
		publisher := NewPublisher(PublisherConfig{})
		first, ok := publisher.Compress(t.Context(), test.file, test.raw)
		if ok != test.want {
			t.Errorf("%s: Compress() reports %v, want %v", name, ok, test.want)
		}

		if second, _ := publisher.Compress(t.Context(), test.file, test.raw); ok && &second[0] != &first[0] {
			t.Errorf("%s: compressed again for the second client", name)
		}
	}
}

func TestFileIsNotCompressedAfterTheWaitEnds(t *testing.T) {
	publisher := NewPublisher(PublisherConfig{})
	publisher.compressedCache.buildLockCh <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if _, ok := publisher.Compress(ctx, mirrorfile.FileName{Kind: mirrorfile.KindDelta}, make([]byte, 20_000)); ok {
		t.Error("Compress() reports true, want false")
	}
}

func TestCompressedResponses(t *testing.T) {
	file := bytes.Repeat([]byte("leaf"), 1000)
	frame := zstdframe.Compress(file)
	const frameWithoutSize = "\x28\xb5\x2f\xfd\x00\x68\x21\x00\x00leaf" // with a window of 8 MiB
	for name, test := range map[string]struct {
		encoding   string
		body, want []byte // want is nil for a corrupt file
	}{
		"from release 1.3.0":     {"", file, file},
		"compressed":             {"zstd", frame, file},
		"in upper case":          {"ZSTD", frame, file},
		"streamed by a proxy":    {"zstd", []byte(frameWithoutSize), []byte("leaf")},
		"beyond the limit":       {"zstd", zstdframe.Compress(append(file, 0)), nil},
		"labelled as compressed": {"zstd", file, nil},
	} {
		meter := progress.NewMeter(func() {})
		got, err := readBody(&http.Response{
			Header: http.Header{"Content-Encoding": {test.encoding}},
			Body:   io.NopCloser(bytes.NewReader(test.body)),
		}, meter, len(file))
		if !bytes.Equal(got, test.want) || errors.Is(err, errCorrupt) != (test.want == nil) {
			t.Errorf("%s: readBody() = %d bytes, %v, want %d bytes", name, len(got), err, len(test.want))
		}

		if meter.Total() != int64(len(test.body)) {
			t.Errorf("%s: progress = %d bytes, want %d", name, meter.Total(), len(test.body))
		}
	}
}

func TestBrokenLinkIsNotCorruption(t *testing.T) {
	_, err := readBody(&http.Response{
		Header: http.Header{"Content-Encoding": {"zstd"}},
		Body:   io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)),
	}, progress.NewMeter(func() {}), 100)
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("readBody() = %v, want %v", err, io.ErrUnexpectedEOF)
	}
}
