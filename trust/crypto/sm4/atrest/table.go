package atrest

import (
	"io"
	"sync"
)

// PlainSize returns the bytes of plaintext in a stream of size bytes.
func PlainSize(size int64) int64 {
	body := max(0, size-int64(HeaderSize)-markerSize)
	return body/frameSize*chunkSize + max(0, body%frameSize-markerSize)
}

// FrameOf returns the offset in a stream of the frame that contains a byte of plaintext.
func FrameOf(offset int64) int64 { return int64(HeaderSize) + offset/chunkSize*frameSize }

// NewTable decrypts a stream of size bytes at any offset. It authenticates the header and the size
// at once, and each frame when it is read. ReadAt is safe for concurrent use. The errors are those
// of NewReader.
func (k *Keys) NewTable(r io.ReaderAt, size int64, purpose string) (*io.SectionReader, error) {
	b, err := io.ReadAll(io.NewSectionReader(r, 0, int64(HeaderSize)))
	if err != nil {
		return nil, err
	}

	t := &table{r: r, end: size - markerSize}
	if t.key, err = k.openHeader(b, purpose); err != nil {
		return nil, err
	}

	if b, err = t.load(b[:markerSize], t.end); err != nil {
		return nil, err
	}

	if _, err := t.key.open(firstFrame(b), t.end); err != nil {
		return nil, err
	}

	return io.NewSectionReader(t, 0, PlainSize(size)), nil
}

type table struct {
	r   io.ReaderAt
	key fileKey
	end int64 // offset of the marker
}

type buffer [16 * frameSize]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

func (t *table) load(b []byte, at int64) ([]byte, error) {
	n, err := t.r.ReadAt(b, at)
	if n == len(b) {
		return b, nil
	}

	if err == io.EOF {
		err = alteredAt(at)
	}

	return nil, err
}

// ReadAt relies on the SectionReader to keep b within the plaintext.
func (t *table) ReadAt(b []byte, offset int64) (done int, err error) {
	space := buffers.Get().(*buffer)
	defer buffers.Put(space)

	var loaded []byte
	at := FrameOf(offset)
	skip := int(offset % chunkSize)
	for done < len(b) {
		if len(loaded) == 0 {
			frames := int64(skip+len(b)-done+chunkSize-1) / chunkSize
			if loaded, err = t.load(space[:min(frames*frameSize, int64(len(space)), t.end-at)], at); err != nil {
				return done, err
			}
		}

		frame := firstFrame(loaded)
		plain, err := t.key.open(frame, at)
		if err != nil || len(frame) != min(frameSize, len(loaded)) {
			return done, alteredAt(at)
		}

		done += copy(b[done:], plain[skip:])
		loaded = loaded[len(frame):]
		at = at + frameSize
		skip = 0
	}

	return done, nil
}
