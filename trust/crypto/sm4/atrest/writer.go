package atrest

import (
	"bytes"
	"io"
	"io/fs"
	"slices"
)

// writeSize is how many bytes a Writer collects for one write.
const writeSize = 64 << 10

// A Writer encrypts one file. The first error is sticky. It is not safe for concurrent use.
type Writer struct {
	w       io.Writer
	key     fileKey
	partial []byte // plaintext of less than a frame
	out     []byte // frames that w has not received
	written int64
	err     error
}

// NewWriter starts a file. Its reader must name the same purpose. Write and Close make a stream,
// for NewReader and NewTable. Write, Flush and WriteMarker make a journal, for OpenJournal. A
// stream and a journal must never share a purpose.
func (k *Keys) NewWriter(w io.Writer, purpose string) *Writer {
	key, header := k.newHeader(purpose)
	return &Writer{w: w, key: key, out: header}
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (done int, _ error) {
	for done < len(b) && w.err == nil {
		part := b[done:min(len(b), done+chunkSize-len(w.partial))]
		done += len(part)
		if len(part) == chunkSize {
			w.frame(part)
		} else if w.partial = append(w.partial, part...); len(w.partial) == chunkSize {
			w.endFrame()
		}

		if len(w.out) >= writeSize {
			w.send()
		}
	}

	return done, w.err
}

func (w *Writer) frame(plain []byte) {
	w.out = w.key.encrypt(slices.Grow(w.out, len(plain)+markerSize), plain, w.written+int64(len(w.out)))
}

func (w *Writer) endFrame() {
	if len(w.partial) > 0 {
		w.frame(w.partial)
		w.partial = w.partial[:0]
	}
}

func (w *Writer) send() {
	if w.err == nil && len(w.out) > 0 {
		_, w.err = w.w.Write(w.out)
	}

	w.written = w.written + int64(len(w.out))
	w.out = w.out[:0]
}

// Flush passes all data of a journal to the underlying writer.
func (w *Writer) Flush() error {
	w.endFrame()
	w.send()
	return w.err
}

// WriteMarker records in a journal that all earlier data is durable. Flush and sync first.
func (w *Writer) WriteMarker() error {
	w.endFrame()
	w.frame(nil)
	return w.Flush()
}

// Close ends a stream. It does not close the underlying writer. Later calls fail with fs.ErrClosed.
func (w *Writer) Close() error {
	err := w.WriteMarker()
	w.err = fs.ErrClosed
	return err
}

// Encrypt returns plain as a stream. A nil k returns plain itself.
func (k *Keys) Encrypt(plain []byte, purpose string) []byte {
	if k == nil {
		return plain
	}

	out := bytes.NewBuffer(make([]byte, 0, HeaderSize+len(plain)+(len(plain)/chunkSize+2)*markerSize))
	w := k.NewWriter(out, purpose)
	_, _ = w.Write(plain) // a Buffer never fails
	_ = w.Close()
	return out.Bytes()
}
