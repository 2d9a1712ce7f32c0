package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A snapshot archive is, with all numbers big-endian:
//
//	magic "HUTONGSTATE\x00\x00\x00\x00\x01" (16 bytes; the last one is the version)
//	cluster (32), applied index (8), applied term (8), bytes of the whole archive (8)
//	for each file in order of its name: length of the name (2), name, size (8), content
//	0 (2), SM3 of everything before (32)
//
// The applied index and term come from the database inside: an archive cannot claim an entry that
// it lacks.
const magic = "HUTONGSTATE\x00\x00\x00\x00\x01"

// crcMagic starts the archives of an encrypted store. They end with a CRC-32C and 28 zeros instead
// of the SM3, which costs twice as much as the encryption. Either detects only accidents; SM4-GCM
// authenticates a backup, and the cluster's channel a snapshot.
const crcMagic = "HUTONGSTATE\x00\x00\x00\x01\x01"

const (
	headerSize = len(magic) + trust.HashSize + 24
	maxFiles   = 1 << 20
)

// A Header is the beginning of an archive.
type Header struct {
	Cluster     trust.Digest
	Index, Term uint64 // the last applied entry in the archive
	Size        uint64 // bytes of the whole archive

	crc bool // see crcMagic
}

func (h Header) newHash() hash.Hash {
	if h.crc {
		return crc32.New(castagnoli)
	}

	return sm3.New()
}

// openArchive reads the header and returns a reader for the rest.
func openArchive(r io.Reader) (Header, *digestReader, error) {
	head, err := ReadHeader(r)
	h := head.newHash()
	h.Write(head.bytes())
	return head, &digestReader{r, h}, err
}

// ReadHeader reads the beginning of an archive.
func ReadHeader(r io.Reader) (h Header, err error) {
	var b [headerSize]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return h, fmt.Errorf("reading the header of an archive: %w", err)
	}

	if last := len(magic) - 1; string(b[:last]) == magic[:last] || string(b[:last]) == crcMagic[:last] {
		if err := trust.CheckVersion("archive", b[last], magic[last]); err != nil {
			return h, errors.New(err.Error()) // not a refusal of a caller's input
		}
	}

	if h.crc = string(b[:len(magic)]) == crcMagic; !h.crc && string(b[:len(magic)]) != magic {
		return h, fmt.Errorf("reading the header of an archive: it starts with %q, want %q", b[:len(magic)], magic)
	}

	rest := b[len(magic):]
	copy(h.Cluster[:], rest)
	h.Index = binary.BigEndian.Uint64(rest[trust.HashSize:])
	h.Term = binary.BigEndian.Uint64(rest[trust.HashSize+8:])
	h.Size = binary.BigEndian.Uint64(rest[trust.HashSize+16:])
	return h, nil
}

func (h Header) bytes() []byte {
	b := append([]byte(magic), h.Cluster[:]...)
	if h.crc {
		copy(b, crcMagic)
	}

	b = binary.BigEndian.AppendUint64(b, h.Index)
	b = binary.BigEndian.AppendUint64(b, h.Term)
	return binary.BigEndian.AppendUint64(b, h.Size)
}

// Verify reads a whole archive and checks its digest without extracting it.
func Verify(r io.Reader) (Header, error) {
	head, in, err := openArchive(bufio.NewReaderSize(r, 1<<20))
	if err != nil {
		return head, err
	}

	err = in.eachFile(func(_ string, content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	})
	if err != nil {
		return head, fmt.Errorf("reading an archive: %w", err)
	}

	return head, nil
}

// digestWriter hashes the bytes written. The first error is sticky.
type digestWriter struct {
	w   *bufio.Writer
	h   hash.Hash
	n   int64
	err error
}

func (d *digestWriter) Write(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}

	d.h.Write(b)
	var n int
	n, d.err = d.w.Write(b)
	d.n += int64(n)
	return n, d.err
}

// digestReader hashes the bytes read.
type digestReader struct {
	r io.Reader
	h hash.Hash
}

func (d *digestReader) Read(b []byte) (int, error) {
	n, err := d.r.Read(b)
	d.h.Write(b[:n])
	return n, err
}

// eachFile calls f for each file after the header and then checks the archive's digest. f must read
// content to its end.
func (d *digestReader) eachFile(f func(name string, content io.Reader) error) error {
	for range maxFiles {
		var n uint16
		if err := binary.Read(d, binary.BigEndian, &n); err != nil {
			return err
		}

		if n == 0 {
			return d.checkEnd()
		}

		entry := make([]byte, int(n)+8)
		if _, err := io.ReadFull(d, entry); err != nil {
			return err
		}

		name := string(entry[:n])
		size := binary.BigEndian.Uint64(entry[n:])
		if size > math.MaxInt64 {
			return fmt.Errorf("a file of %d bytes", size)
		}

		content := &io.LimitedReader{R: d, N: int64(size)}
		err := f(name, content)
		if err == nil && content.N > 0 {
			err = io.ErrUnexpectedEOF
		}

		if err != nil {
			return fmt.Errorf("file %.255q of %d bytes: %w", name, size, err)
		}
	}

	return fmt.Errorf("more than %d files", maxFiles)
}

// checkEnd verifies the archive's final digest and rejects trailing data.
func (d *digestReader) checkEnd() error {
	var got, want trust.Digest
	d.h.Sum(got[:0])
	if _, err := io.ReadFull(d.r, want[:]); err != nil {
		return fmt.Errorf("reading the digest of an archive: %w", err)
	}

	if got != want {
		return fmt.Errorf("the archive's digest is %s, its content gives %s", want.Short(), got.Short())
	}

	if n, _ := d.r.Read(make([]byte, 1)); n != 0 {
		return errTrailing
	}

	return nil
}
