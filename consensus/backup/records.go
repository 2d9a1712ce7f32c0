package backup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// Records are the records of use in a backup. This package does not interpret them. Their size is
// not known in advance, so the file has them in chunks: for each its length (4) and its bytes, then
// 0 (4) and the SM3 of the chunks' bytes (32). If the label names a storage key, these bytes are an
// encrypted stream whose purpose contains the label.
type Records struct {
	Missing string // the ids of the nodes whose records are not included, separated by commas
	Write   func(io.Writer) error
}

func recordsPurpose(head []byte) string { return "backup-records/" + string(head) }

func (r *Records) writeTo(w io.Writer, keys *atrest.Keys, head []byte) (err error) {
	sum := sm3.New()
	chunks := bufio.NewWriterSize(io.MultiWriter(sum, chunkWriter{w}), 1<<16)
	if keys == nil {
		err = r.Write(chunks)
	} else {
		encrypted := keys.NewWriter(chunks, recordsPurpose(head))
		err = r.Write(encrypted)
		if err == nil {
			err = encrypted.Close()
		}
	}

	if err != nil {
		return err
	}

	if err := chunks.Flush(); err != nil {
		return err
	}

	_, err = w.Write(sum.Sum(make([]byte, 4)))
	return err
}

// A chunkWriter makes a chunk of each write, which must not be empty.
type chunkWriter struct{ w io.Writer }

func (c chunkWriter) Write(b []byte) (int, error) {
	if err := binary.Write(c.w, binary.BigEndian, uint32(len(b))); err != nil {
		return 0, err
	}

	return c.w.Write(b)
}

// A chunkReader returns io.EOF only after the digest has matched, and reads nothing beyond it.
type chunkReader struct {
	r    io.Reader
	sum  hash.Hash
	left uint32 // of the present chunk
	err  error
}

func (c *chunkReader) Read(b []byte) (n int, _ error) {
	if c.err == nil && c.left == 0 {
		c.err = c.next()
	}

	if c.err == nil {
		b = b[:min(uint64(len(b)), uint64(c.left))]
		if c.err = c.read(b); c.err == nil {
			n = len(b)
			c.left = c.left - uint32(len(b))
			c.sum.Write(b)
		}
	}

	return n, c.err
}

func (c *chunkReader) next() error {
	var length [4]byte
	err := c.read(length[:])
	if c.left = binary.BigEndian.Uint32(length[:]); err != nil || c.left > 0 {
		return err
	}

	want := make([]byte, c.sum.Size())
	if err := c.read(want); err != nil {
		return err
	}

	if !bytes.Equal(want, c.sum.Sum(nil)) {
		return errors.New("their digest does not match")
	}

	return io.EOF
}

func (c *chunkReader) read(b []byte) error {
	_, err := io.ReadFull(c.r, b)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}

	return err
}

// skipRecords reads the records that follow a label, and checks their digest.
func skipRecords(r io.Reader, l Label) error {
	if !l.Records {
		return nil
	}

	if _, err := io.Copy(io.Discard, &chunkReader{r: r, sum: sm3.New()}); err != nil {
		return fmt.Errorf("%w: reading its records of use: %v", ErrInvalid, err)
	}

	return nil
}

// OpenRecords returns the plain records of use of a backup, or nil if it has none. They are
// complete only when Read returns io.EOF. The caller must have accepted the backup with Open, which
// refuses a plain one where an encrypted one is required.
func OpenRecords(r io.Reader, keys *atrest.Keys) (io.Reader, error) {
	var head bytes.Buffer
	label, err := ReadLabel(io.TeeReader(r, &head))
	if err != nil || !label.Records {
		return nil, err
	}

	chunks := &chunkReader{r: r, sum: sm3.New()}
	if label.StorageKey == "" {
		return chunks, nil
	}

	return keys.NewReader(chunks, recordsPurpose(head.Bytes()))
}
