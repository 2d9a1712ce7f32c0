package atrest

import (
	"bytes"
	"io"
	"io/fs"
	"slices"
)

// ioBufferSize is how many bytes a Writer collects for one write.
const ioBufferSize = 64 << 10

// A Writer encrypts one file. The first error is sticky. It is not safe for concurrent use.
type Writer struct {
	w                io.Writer
	key              fileKey
	pendingPlaintext []byte // too little to fill a frame
	pendingFrames    []byte // frames that w has not received
	bytesWritten     int64
	err              error
}

// NewWriter starts a file. Its reader must name the same purpose. Write and Close make a stream,
// for NewReader and NewReaderAt. Write, Flush and WriteMarker make a journal, for DecryptJournal. A
// stream and a journal must never share a purpose.
func (k *Keys) NewWriter(w io.Writer, purpose string) *Writer {
	key, header := k.newHeader(purpose)
	return &Writer{w: w, key: key, pendingFrames: header}
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (total int, _ error) {
	for total < len(b) && w.err == nil {
		part := b[total:min(len(b), total+maxFramePlaintext-len(w.pendingPlaintext))]
		total += len(part)
		if len(part) == maxFramePlaintext {
			w.appendFrame(part)
		} else {
			w.pendingPlaintext = append(w.pendingPlaintext, part...)
			if len(w.pendingPlaintext) == maxFramePlaintext {
				w.endFrame()
			}
		}

		if len(w.pendingFrames) >= ioBufferSize {
			w.writePending()
		}
	}

	return total, w.err
}

func (w *Writer) appendFrame(plaintext []byte) {
	w.pendingFrames = w.key.appendFrame(
		slices.Grow(w.pendingFrames, len(plaintext)+markerSize),
		plaintext,
		w.bytesWritten+int64(len(w.pendingFrames)),
	)
}

func (w *Writer) endFrame() {
	if len(w.pendingPlaintext) > 0 {
		w.appendFrame(w.pendingPlaintext)
		w.pendingPlaintext = w.pendingPlaintext[:0]
	}
}

func (w *Writer) writePending() {
	if w.err == nil && len(w.pendingFrames) > 0 {
		_, w.err = w.w.Write(w.pendingFrames)
	}

	w.bytesWritten += int64(len(w.pendingFrames))
	w.pendingFrames = w.pendingFrames[:0]
}

// Flush passes all data of a journal to the underlying writer.
func (w *Writer) Flush() error {
	w.endFrame()
	w.writePending()
	return w.err
}

// WriteMarker records in a journal that all earlier data is durable. Flush and sync first.
func (w *Writer) WriteMarker() error {
	w.endFrame()
	w.appendFrame(nil)
	return w.Flush()
}

// Close ends a stream. It does not close the underlying writer. Later calls fail with fs.ErrClosed.
func (w *Writer) Close() error {
	err := w.WriteMarker()
	w.err = fs.ErrClosed
	return err
}

// Encrypt returns plaintext encrypted as a stream. If k is nil, it returns plaintext unchanged.
func (k *Keys) Encrypt(plaintext []byte, purpose string) []byte {
	if k == nil {
		return plaintext
	}

	out := bytes.NewBuffer(make([]byte, 0, HeaderSize+len(plaintext)+(len(plaintext)/maxFramePlaintext+2)*markerSize))
	w := k.NewWriter(out, purpose)
	_, _ = w.Write(plaintext) // a Buffer never fails
	_ = w.Close()
	return out.Bytes()
}
