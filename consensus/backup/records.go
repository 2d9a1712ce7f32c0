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

// UsageRecords are the usage records in a backup. This package does not interpret them. Their size
// is not known in advance, so they are stored in chunks. Each chunk is its length (4 bytes)
// followed by its data. After the last chunk come a zero length (4 bytes) and the SM3 of all the
// data (32 bytes). If the label names a storage key, the data is an encrypted stream whose purpose
// contains the label.
type UsageRecords struct {
	MissingNodeIDs string // the ids of the nodes whose records are not included, separated by commas
	Write          func(io.Writer) error
}

func recordsPurpose(rawLabel []byte) string { return "backup-records/" + string(rawLabel) }

func (r *UsageRecords) writeTo(w io.Writer, keys *atrest.Keys, rawLabel []byte) error {
	hasher := sm3.New()
	chunks := bufio.NewWriterSize(io.MultiWriter(hasher, chunkWriter{w}), 1<<16)
	if err := r.writeContent(chunks, keys, rawLabel); err != nil {
		return err
	}

	if err := chunks.Flush(); err != nil {
		return err
	}

	_, err := w.Write(hasher.Sum(make([]byte, 4)))
	return err
}

// writeContent writes the records to w, encrypted unless keys is nil.
func (r *UsageRecords) writeContent(w io.Writer, keys *atrest.Keys, rawLabel []byte) error {
	if keys == nil {
		return r.Write(w)
	}

	encrypter := keys.NewWriter(w, recordsPurpose(rawLabel))
	if err := r.Write(encrypter); err != nil {
		return err
	}

	return encrypter.Close()
}

// A chunkWriter turns each write into one chunk. Writes must not be empty.
type chunkWriter struct{ w io.Writer }

func (c chunkWriter) Write(b []byte) (int, error) {
	if err := binary.Write(c.w, binary.BigEndian, uint32(len(b))); err != nil {
		return 0, err
	}

	return c.w.Write(b)
}

// A chunkReader returns io.EOF only after the digest has matched, and reads nothing beyond it.
type chunkReader struct {
	r              io.Reader
	hasher         hash.Hash
	remainingBytes uint32 // in the current chunk
	err            error
}

func (c *chunkReader) Read(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}

	if c.remainingBytes == 0 {
		if c.err = c.nextChunk(); c.err != nil {
			return 0, c.err
		}
	}

	b = b[:min(uint64(len(b)), uint64(c.remainingBytes))]
	if c.err = c.readFull(b); c.err != nil {
		return 0, c.err
	}

	c.remainingBytes -= uint32(len(b))
	c.hasher.Write(b)
	return len(b), nil
}

func (c *chunkReader) nextChunk() error {
	var length [4]byte
	if err := c.readFull(length[:]); err != nil {
		return err
	}

	c.remainingBytes = binary.BigEndian.Uint32(length[:])
	if c.remainingBytes > 0 {
		return nil // only the last chunk is empty
	}

	wantDigest := make([]byte, c.hasher.Size())
	if err := c.readFull(wantDigest); err != nil {
		return err
	}

	if !bytes.Equal(wantDigest, c.hasher.Sum(nil)) {
		return errors.New("digest mismatch")
	}

	return io.EOF
}

func (c *chunkReader) readFull(b []byte) error {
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

	if _, err := io.Copy(io.Discard, &chunkReader{r: r, hasher: sm3.New()}); err != nil {
		return fmt.Errorf("%w: reading the usage records: %v", ErrInvalid, err)
	}

	return nil
}

// OpenRecords returns the decrypted usage records of a backup, or nil if it has none. The records
// are known to be complete only once Read returns io.EOF. The caller must first have checked the
// backup with Open, which refuses an unencrypted backup where an encrypted one is required.
func OpenRecords(r io.Reader, keys *atrest.Keys) (io.Reader, error) {
	var rawLabel bytes.Buffer
	label, err := ReadLabel(io.TeeReader(r, &rawLabel))
	if err != nil {
		return nil, err
	}

	if !label.Records {
		return nil, nil
	}

	chunks := &chunkReader{r: r, hasher: sm3.New()}
	if label.StorageKey == "" {
		return chunks, nil
	}

	return keys.NewReader(chunks, recordsPurpose(rawLabel.Bytes()))
}
