package atrest

import (
	"bufio"
	"bytes"
	"io"
)

// frames splits a stream.
type frames struct {
	r      *bufio.Reader
	offset int64 // of the next frame
}

func readHeader(r io.Reader) (*frames, []byte, error) {
	f := &frames{bufio.NewReaderSize(r, writeSize), int64(HeaderSize)}
	header, err := io.ReadAll(io.LimitReader(f.r, f.offset))
	return f, header, err
}

// next returns a frame that is valid until the next call. It rejects data after a marker.
func (f *frames) next() ([]byte, error) {
	b, err := f.r.Peek(frameSize)
	if err != nil && err != io.EOF {
		return nil, err
	}

	frame := firstFrame(b)
	if frame == nil || (len(frame) == markerSize && len(b) > markerSize) {
		return nil, alteredAt(f.offset)
	}

	f.offset += int64(len(frame))
	_, err = f.r.Discard(len(frame))
	return frame, err
}

// Scan checks without a key that a stream is complete and has no accidental damage. It cannot
// detect a forgery.
func Scan(r io.Reader) error {
	f, header, err := readHeader(r)
	if err == nil {
		_, err = KeyOf(header)
	}

	for frame := []byte(nil); err == nil && len(frame) != markerSize; {
		frame, err = f.next()
	}

	return err
}

// NewReader decrypts a stream in constant memory. The stream is complete only when Read returns
// io.EOF. Errors are those of r, or wrap ErrKey, ErrPlain or ErrAltered.
func (k *Keys) NewReader(r io.Reader, purpose string) (io.Reader, error) {
	f, header, err := readHeader(r)
	if err != nil {
		return nil, err
	}

	key, err := k.openHeader(header, purpose)
	if err != nil {
		return nil, err
	}

	return &reader{frames: f, key: key}, nil
}

type reader struct {
	*frames
	key   fileKey
	plain []byte // unread part of the last frame
	err   error
}

func (r *reader) Read(b []byte) (done int, _ error) {
	for done < len(b) && r.err == nil {
		if len(r.plain) == 0 {
			r.plain, r.err = r.decrypt()
		}

		n := copy(b[done:], r.plain)
		done = done + n
		r.plain = r.plain[n:]
	}

	if done > 0 {
		return done, nil
	}

	return 0, r.err
}

func (r *reader) decrypt() ([]byte, error) {
	offset := r.offset
	frame, err := r.next()
	if err != nil {
		return nil, err
	}

	plain, err := r.key.open(frame, offset)
	if err == nil && len(plain) == 0 {
		err = io.EOF
	}

	return plain, err
}

// Decrypt reverses Encrypt. The error wraps ErrKey, ErrPlain or ErrAltered.
func (k *Keys) Decrypt(encrypted []byte, purpose string) ([]byte, error) {
	if k == nil && k.Check(encrypted) == nil {
		return encrypted, nil
	}

	t, err := k.NewTable(bytes.NewReader(encrypted), int64(len(encrypted)), purpose)
	if err != nil {
		return nil, err
	}

	plain := make([]byte, t.Size())
	if _, err := io.ReadFull(t, plain); err != nil {
		return nil, err
	}

	return plain, nil
}

// OpenJournal decrypts a journal in place. A crash may tear whatever follows the last marker, so
// the journal ends at a bad frame there. A bad frame before a marker is ErrAltered.
func (k *Keys) OpenJournal(data []byte, purpose string) ([]byte, error) {
	key, err := k.openHeader(data, purpose)
	if err != nil {
		return nil, err
	}

	all := data[:0]
	for at := HeaderSize; ; {
		frame := firstFrame(data[at:])
		plain, err := key.open(frame, int64(at))
		if err == nil {
			all = append(all, plain...)
			at = at + len(frame)
			continue
		}

		for ; at+markerSize <= len(data); at++ {
			if firstFrame(data[at:at+markerSize]) != nil { // by its CRC, because removed bytes would have moved it
				return nil, err
			}
		}

		return all, nil
	}
}
