package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"os"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// The layout of a bbolt file, version 2, as go.etcd.io/bbolt v1.5.0 defines it in internal/common.
// Numbers are little-endian. Each page has a header of page id (8), flags (2), count (2) and number
// of overflow pages (4), followed by elements of 16 bytes. Pages 0 and 1 are headers of the whole
// file: magic (4), version (4), page size (4), flags (4), root bucket's page (8), sequence (8),
// freelist's page (8), number of pages (8), transaction (8), FNV-1a of the preceding bytes (8).
const (
	pageHeaderSize = 16
	elementSize    = 16
	metaSize       = 64
	metaMagic      = 0xED0CDAED
	metaVersion    = 2

	branchPageFlag    = 1
	leafPageFlag      = 2
	metaPageFlag      = 4
	bucketElementFlag = 1

	maxDepth = 32
)

type fileHeader struct{ pageSize, rootPage, pageCount, txID uint64 }

// structureChecker walks the pages that the newer header leads to, without mapping the file.
type structureChecker struct {
	file        *os.File
	fileSize    uint64
	header      fileHeader
	seenPages   map[uint64]bool
	bucketCount int // found so far; the first transaction of a new file, which is number 2, creates two
}

// checkStructure rejects a file that bbolt could not traverse safely: an invalid header, unordered
// keys, or a page that has the wrong id, is used twice or is out of bounds. It also rejects a used file
// that looks new. It ignores values. It reads 4 KiB per page, and most pages contain several entries.
func checkStructure(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("inspecting the Raft log: %w", err)
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("inspecting the Raft log: %w", err)
	}

	checker := &structureChecker{file: f, fileSize: uint64(info.Size()), seenPages: map[uint64]bool{}}
	if err := checker.checkFile(); err != nil {
		return disk.NewCorruptionError(path, err)
	}

	return nil
}

func (c *structureChecker) checkFile() error {
	if err := c.loadHeaders(); err != nil {
		return err
	}

	if err := c.checkPage(c.header.rootPage, nil, nil, 0); err != nil {
		return err
	}

	// raft-boltdb would create missing buckets again, and the node would forget its vote.
	if c.bucketCount == 0 && c.header.txID > 1 {
		return fmt.Errorf("the file has no buckets after %d transactions", c.header.txID)
	}

	return nil
}

func (s *structureChecker) readAt(offset uint64, n uint64) ([]byte, error) {
	if offset > s.fileSize || n > s.fileSize-offset {
		return nil, fmt.Errorf("the file is truncated: it has %d bytes, but %d bytes are expected at offset %d",
			s.fileSize, n, offset)
	}

	b := make([]byte, n)
	_, err := s.file.ReadAt(b, int64(offset))
	return b, err
}

// loadHeaders reads both headers and uses the newer one. Transactions write them alternately, each
// within one sector, so neither can be torn.
func (s *structureChecker) loadHeaders() error {
	first, err := s.readHeader(0, 0)
	if err != nil {
		return err
	}

	if size := first.pageSize; size < 512 || size > 1<<16 || size&(size-1) != 0 {
		return fmt.Errorf("invalid page size in the first header: %d bytes", size)
	}

	second, err := s.readHeader(first.pageSize, 1)
	if err != nil {
		return err
	}

	s.header = first
	if second.txID > first.txID {
		s.header = second
	}

	if txDelta := first.txID - second.txID; (txDelta != 1 && -txDelta != 1) || first.pageSize != second.pageSize {
		return fmt.Errorf("the headers belong to transactions %d and %d, expected consecutive transactions",
			first.txID, second.txID)
	}

	if s.fileSize/s.header.pageSize < s.header.pageCount {
		return fmt.Errorf("the file is truncated: it has %d bytes, expected %d pages of %d bytes",
			s.fileSize, s.header.pageCount, s.header.pageSize)
	}

	return nil
}

func (s *structureChecker) readHeader(offset, id uint64) (m fileHeader, err error) {
	b, err := s.readAt(offset, pageHeaderSize+metaSize)
	if err != nil {
		return m, err
	}

	le := binary.LittleEndian
	if le.Uint64(b) != id || le.Uint16(b[8:]) != metaPageFlag {
		return m, fmt.Errorf("page %d is marked as page %d of kind %d, expected a header",
			id, le.Uint64(b), le.Uint16(b[8:]))
	}

	b = b[pageHeaderSize:]
	h := fnv.New64a()
	h.Write(b[:metaSize-8])
	if le.Uint32(b) != metaMagic || le.Uint32(b[4:]) != metaVersion || le.Uint64(b[metaSize-8:]) != h.Sum64() {
		return m, fmt.Errorf("checksum mismatch in header %d", id)
	}

	return fileHeader{
		pageSize:  uint64(le.Uint32(b[8:])),
		rootPage:  le.Uint64(b[16:]),
		pageCount: le.Uint64(b[40:]),
		txID:      le.Uint64(b[48:]),
	}, nil
}

// checkPage checks a page and its descendants, whose keys must be in [low, high). A nil bound is
// open.
func (s *structureChecker) checkPage(id uint64, low, high []byte, depth int) error {
	if id < 2 || id >= s.header.pageCount || depth > maxDepth {
		return fmt.Errorf("page %d of %d at depth %d is out of bounds", id, s.header.pageCount, depth)
	}

	pageOffset := id * s.header.pageSize
	page, err := s.readAt(pageOffset, s.header.pageSize)
	if err != nil {
		return err
	}

	le := binary.LittleEndian
	overflowPages := uint64(le.Uint32(page[12:]))
	if le.Uint64(page) != id || overflowPages >= s.header.pageCount-id {
		return fmt.Errorf("page %d has an invalid header: id %d, overflow count %d", id, le.Uint64(page), overflowPages)
	}

	for p := id; p <= id+overflowPages; p++ {
		if s.seenPages[p] {
			return fmt.Errorf("page %d is used twice", p)
		}

		s.seenPages[p] = true
	}

	totalSize := (overflowPages + 1) * s.header.pageSize
	readRange := func(offset, n uint64) ([]byte, error) {
		switch {
		case offset > totalSize || n > totalSize-offset:
			return nil, fmt.Errorf("page %d has an element that is out of bounds", id)
		case offset+n <= uint64(len(page)):
			return page[offset : offset+n], nil
		}

		return s.readAt(pageOffset+offset, n)
	}

	return s.checkElements(fmt.Sprint("page ", id), readRange, low, high, depth)
}

// checkElements checks the elements of a page. readRange returns a byte range of the page.
func (s *structureChecker) checkElements(
	pageName string,
	readRange func(offset, n uint64) ([]byte, error),
	low, high []byte,
	depth int,
) error {
	le := binary.LittleEndian
	header, err := readRange(0, pageHeaderSize)
	if err != nil {
		return err
	}

	kind := le.Uint16(header[8:])
	count := uint64(le.Uint16(header[10:]))
	if (kind != branchPageFlag && kind != leafPageFlag) || (kind == branchPageFlag && count == 0) {
		return fmt.Errorf("%s is invalid: kind %d with %d elements", pageName, kind, count)
	}

	elements, err := readRange(pageHeaderSize, count*elementSize)
	if err != nil {
		return err
	}

	keys := make([][]byte, count)
	childPageIDs := make([]uint64, count)
	for i := range count {
		element := elements[i*elementSize:]
		elementOffset := pageHeaderSize + i*elementSize
		keyOffset := uint64(le.Uint32(element))
		keySize := uint64(le.Uint32(element[4:]))
		if kind == branchPageFlag {
			childPageIDs[i] = le.Uint64(element[8:])
		} else {
			keyOffset = uint64(le.Uint32(element[4:]))
			keySize = uint64(le.Uint32(element[8:]))
			valueOffset := elementOffset + keyOffset + keySize
			valueSize := uint64(le.Uint32(element[12:]))
			err := s.checkValue(pageName, readRange, le.Uint32(element), valueOffset, valueSize, depth)
			if err != nil {
				return err
			}
		}

		if keys[i], err = readRange(elementOffset+keyOffset, keySize); err != nil {
			return err
		}

		if keySize == 0 || bytes.Compare(keys[i], low) < 0 || (high != nil && bytes.Compare(keys[i], high) >= 0) ||
			(i > 0 && bytes.Compare(keys[i], keys[i-1]) <= 0) {
			return fmt.Errorf("the keys of %s are out of order", pageName)
		}
	}

	if kind == leafPageFlag {
		return nil
	}

	for i, child := range childPageIDs {
		childHigh := high
		if i+1 < len(keys) {
			childHigh = keys[i+1]
		}

		if err := s.checkPage(child, keys[i], childHigh, depth+1); err != nil {
			return err
		}
	}

	return nil
}

// checkValue checks the bounds of a value and descends into a bucket: root page (8), sequence (8)
// and, if the root is 0, an inline page.
func (s *structureChecker) checkValue(
	pageName string,
	readRange func(offset, n uint64) ([]byte, error),
	flags uint32,
	offset, valueSize uint64,
	depth int,
) error {
	if flags == 0 {
		if valueSize > 0 {
			_, err := readRange(offset+valueSize-1, 1)
			return err
		}

		return nil
	}

	if flags != bucketElementFlag || valueSize < 16 || depth > maxDepth {
		return fmt.Errorf("%s has an invalid element of kind %d with %d bytes", pageName, flags, valueSize)
	}

	s.bucketCount++
	bucket, err := readRange(offset, valueSize)
	if err != nil {
		return err
	}

	if root := binary.LittleEndian.Uint64(bucket); root != 0 {
		return s.checkPage(root, nil, nil, depth+1)
	}

	inlinePage := bucket[16:]
	return s.checkElements(pageName+"'s bucket", func(offset, n uint64) ([]byte, error) {
		if offset > uint64(len(inlinePage)) || n > uint64(len(inlinePage))-offset {
			return nil, errors.New("a bucket has an element that is out of bounds")
		}

		return inlinePage[offset : offset+n], nil
	}, nil, nil, depth+1)
}
