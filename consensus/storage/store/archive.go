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

// A snapshot archive has the following layout, with big-endian numbers:
//
//	archiveMagic "HUTONGSTATE\x00\x00\x00\x00\x01" (16 bytes; the last one is the version)
//	cluster (32), applied index (8), applied term (8), bytes of the whole archive (8)
//	for each file in order of its name: length of the name (2), name, size (8), content
//	0 (2), SM3 of everything before (32)
//
// The applied index and term come from the database inside: an archive cannot claim an entry that
// it does not contain.
const archiveMagic = "HUTONGSTATE\x00\x00\x00\x00\x01"

// crcArchiveMagic starts the archives of an encrypted store. They end with a CRC-32C and 28 zeros
// instead of the SM3, which costs twice as much as the encryption. Both detect only accidental
// corruption. A backup is authenticated by SM4-GCM, and a snapshot by the cluster's channel.
const crcArchiveMagic = "HUTONGSTATE\x00\x00\x00\x01\x01"

const (
	archiveHeaderSize = len(archiveMagic) + trust.HashSize + 24
	maxArchiveFiles   = 1 << 20
)

// An ArchiveHeader is the beginning of an archive.
type ArchiveHeader struct {
	Cluster     trust.Digest
	Index, Term uint64 // the last applied entry in the archive
	Size        uint64 // bytes of the whole archive

	usesCRC bool // see crcArchiveMagic
}

func (h ArchiveHeader) newHash() hash.Hash {
	if h.usesCRC {
		return crc32.New(castagnoli)
	}

	return sm3.New()
}

// openArchive reads the header and returns a reader for the rest.
func openArchive(r io.Reader) (ArchiveHeader, *digestReader, error) {
	header, err := ReadArchiveHeader(r)
	h := header.newHash()
	h.Write(header.encode())
	return header, &digestReader{r, h}, err
}

// ReadArchiveHeader reads the beginning of an archive.
func ReadArchiveHeader(r io.Reader) (header ArchiveHeader, err error) {
	var b [archiveHeaderSize]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return header, fmt.Errorf("reading the header of an archive: %w", err)
	}

	versionOffset := len(archiveMagic) - 1
	prefix := string(b[:versionOffset])
	if prefix == archiveMagic[:versionOffset] || prefix == crcArchiveMagic[:versionOffset] {
		if err := trust.CheckVersion("archive", b[versionOffset], archiveMagic[versionOffset]); err != nil {
			return header, errors.New(err.Error()) // not a refusal of a caller's input
		}
	}

	magic := string(b[:len(archiveMagic)])
	header.usesCRC = magic == crcArchiveMagic
	if !header.usesCRC && magic != archiveMagic {
		return header, fmt.Errorf("reading the header of an archive: invalid magic %q, expected %q",
			magic, archiveMagic)
	}

	rest := b[len(archiveMagic):]
	copy(header.Cluster[:], rest)
	header.Index = binary.BigEndian.Uint64(rest[trust.HashSize:])
	header.Term = binary.BigEndian.Uint64(rest[trust.HashSize+8:])
	header.Size = binary.BigEndian.Uint64(rest[trust.HashSize+16:])
	return header, nil
}

func (h ArchiveHeader) encode() []byte {
	b := append([]byte(archiveMagic), h.Cluster[:]...)
	if h.usesCRC {
		copy(b, crcArchiveMagic)
	}

	b = binary.BigEndian.AppendUint64(b, h.Index)
	b = binary.BigEndian.AppendUint64(b, h.Term)
	return binary.BigEndian.AppendUint64(b, h.Size)
}

// VerifyArchive reads a whole archive and checks its digest without extracting it.
func VerifyArchive(r io.Reader) (ArchiveHeader, error) {
	header, archive, err := openArchive(bufio.NewReaderSize(r, 1<<20))
	if err != nil {
		return header, err
	}

	err = archive.eachFile(func(_ string, content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	})
	if err != nil {
		return header, fmt.Errorf("reading an archive: %w", err)
	}

	return header, nil
}

// digestWriter hashes the bytes written. The first error is sticky.
type digestWriter struct {
	w            *bufio.Writer
	hasher       hash.Hash
	bytesWritten int64
	err          error
}

func (d *digestWriter) Write(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}

	d.hasher.Write(b)
	var n int
	n, d.err = d.w.Write(b)
	d.bytesWritten += int64(n)
	return n, d.err
}

// digestReader hashes the bytes read.
type digestReader struct {
	r      io.Reader
	hasher hash.Hash
}

func (d *digestReader) Read(b []byte) (int, error) {
	n, err := d.r.Read(b)
	d.hasher.Write(b[:n])
	return n, err
}

// eachFile calls f for each file after the header and then checks the archive's digest. f must read
// content to its end.
func (d *digestReader) eachFile(f func(name string, content io.Reader) error) error {
	for range maxArchiveFiles {
		var nameLen uint16
		if err := binary.Read(d, binary.BigEndian, &nameLen); err != nil {
			return err
		}

		if nameLen == 0 {
			return d.checkTrailer()
		}

		fileHeader := make([]byte, int(nameLen)+8)
		if _, err := io.ReadFull(d, fileHeader); err != nil {
			return err
		}

		name := string(fileHeader[:nameLen])
		size := binary.BigEndian.Uint64(fileHeader[nameLen:])
		if size > math.MaxInt64 {
			return fmt.Errorf("invalid file size: %d bytes", size)
		}

		content := &io.LimitedReader{R: d, N: int64(size)}
		if err := f(name, content); err != nil {
			return fmt.Errorf("file %.255q of %d bytes: %w", name, size, err)
		}

		if content.N > 0 {
			return fmt.Errorf("file %.255q of %d bytes: %w", name, size, io.ErrUnexpectedEOF)
		}
	}

	return fmt.Errorf("the archive contains more than %d files", maxArchiveFiles)
}

// checkTrailer verifies the archive's final digest and rejects trailing data.
func (d *digestReader) checkTrailer() error {
	var computedDigest, storedDigest trust.Digest
	d.hasher.Sum(computedDigest[:0])
	if _, err := io.ReadFull(d.r, storedDigest[:]); err != nil {
		return fmt.Errorf("reading the digest of an archive: %w", err)
	}

	if computedDigest != storedDigest {
		return fmt.Errorf("digest mismatch: the archive states %s, but its content hashes to %s",
			storedDigest.Short(), computedDigest.Short())
	}

	if n, _ := d.r.Read(make([]byte, 1)); n != 0 {
		return errTrailingData
	}

	return nil
}
