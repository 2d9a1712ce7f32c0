package atrest

import (
	"bufio"
	"bytes"
	"io"
)

// A frameReader splits a stream into frames.
type frameReader struct {
	r      *bufio.Reader
	offset int64 // of the next frame
}

func readHeader(r io.Reader) (*frameReader, []byte, error) {
	f := &frameReader{bufio.NewReaderSize(r, ioBufferSize), int64(HeaderSize)}
	header, err := io.ReadAll(io.LimitReader(f.r, f.offset))
	return f, header, err
}

// nextFrame returns a frame that is valid until the next call. It rejects data after a marker.
func (f *frameReader) nextFrame() ([]byte, error) {
	b, err := f.r.Peek(fullFrameSize)
	if err != nil && err != io.EOF {
		return nil, err
	}

	frame := firstFrame(b)
	if frame == nil || (len(frame) == markerSize && len(b) > markerSize) {
		return nil, alteredError(f.offset)
	}

	f.offset += int64(len(frame))
	_, err = f.r.Discard(len(frame))
	return frame, err
}

// VerifyChecksums checks without a key that a stream is complete and has no accidental corruption.
// It cannot detect a forgery.
func VerifyChecksums(r io.Reader) error {
	frames, header, err := readHeader(r)
	if err != nil {
		return err
	}

	if _, err := KeyIDFromHeader(header); err != nil {
		return err
	}

	for {
		frame, err := frames.nextFrame()
		if err != nil {
			return err
		}

		if len(frame) == markerSize {
			return nil // the marker ends the stream
		}
	}
}

// NewReader decrypts a stream in constant memory. The stream is complete only when Read returns
// io.EOF. Errors are those of r, or wrap ErrMissingKey, ErrNotEncrypted or ErrAltered.
func (k *Keys) NewReader(r io.Reader, purpose string) (io.Reader, error) {
	frames, header, err := readHeader(r)
	if err != nil {
		return nil, err
	}

	key, err := k.authenticateHeader(header, purpose)
	if err != nil {
		return nil, err
	}

	return &decryptingReader{frameReader: frames, key: key}, nil
}

type decryptingReader struct {
	*frameReader
	key       fileKey
	plaintext []byte // unread part of the last frame
	err       error
}

func (r *decryptingReader) Read(b []byte) (total int, _ error) {
	for total < len(b) && r.err == nil {
		if len(r.plaintext) == 0 {
			r.plaintext, r.err = r.decryptNextFrame()
		}

		n := copy(b[total:], r.plaintext)
		total += n
		r.plaintext = r.plaintext[n:]
	}

	if total > 0 {
		return total, nil
	}

	return 0, r.err
}

func (r *decryptingReader) decryptNextFrame() ([]byte, error) {
	offset := r.offset
	frame, err := r.nextFrame()
	if err != nil {
		return nil, err
	}

	plaintext, err := r.key.decryptFrame(frame, offset)
	if err != nil {
		return plaintext, err
	}

	if len(plaintext) == 0 {
		return plaintext, io.EOF
	}

	return plaintext, nil
}

// Decrypt reverses Encrypt. The error wraps ErrMissingKey, ErrNotEncrypted or ErrAltered.
func (k *Keys) Decrypt(ciphertext []byte, purpose string) ([]byte, error) {
	if k == nil && k.CheckHeader(ciphertext) == nil {
		return ciphertext, nil
	}

	r, err := k.NewReaderAt(bytes.NewReader(ciphertext), int64(len(ciphertext)), purpose)
	if err != nil {
		return nil, err
	}

	plaintext := make([]byte, r.Size())
	if _, err := io.ReadFull(r, plaintext); err != nil {
		return nil, err
	}

	return plaintext, nil
}

// DecryptJournal decrypts a journal in place. A crash may tear whatever follows the last marker, so
// the journal ends at a bad frame there. A bad frame before a marker is ErrAltered.
func (k *Keys) DecryptJournal(data []byte, purpose string) ([]byte, error) {
	key, err := k.authenticateHeader(data, purpose)
	if err != nil {
		return nil, err
	}

	journal := data[:0]
	for offset := HeaderSize; ; {
		frame := firstFrame(data[offset:])
		plaintext, err := key.decryptFrame(frame, int64(offset))
		if err == nil {
			journal = append(journal, plaintext...)
			offset += len(frame)
			continue
		}

		for ; offset+markerSize <= len(data); offset++ {
			// Recognize a marker by its CRC alone, because removing bytes would have changed its
			// offset.
			if firstFrame(data[offset:offset+markerSize]) != nil {
				return nil, err
			}
		}

		return journal, nil
	}
}
