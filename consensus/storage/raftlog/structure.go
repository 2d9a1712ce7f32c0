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

// The layout of a bbolt file, version 2, as go.etcd.io/bbolt v1.5.0 has it in internal/common:
// pages with a header of page id (8), flags (2), count (2), number of further pages (4), then
// elements of 16 bytes; numbers are little-endian. Pages 0 and 1 are headers of the whole file:
// magic (4), version (4), page size (4), flags (4), root bucket's page (8), sequence (8),
// freelist's page (8), number of pages (8), transaction (8), FNV-1a of what is before (8).
const (
	pageHeader  = 16
	element     = 16
	metaBytes   = 64
	metaMagic   = 0xED0CDAED
	metaVersion = 2

	branchPage  = 1
	leafPage    = 2
	metaPage    = 4
	bucketEntry = 1

	maxDepth = 32
)

type meta struct{ pageSize, root, pages, transaction uint64 }

// structure walks the pages that the newer header leads to, without mapping the file.
type structure struct {
	f       *os.File
	size    uint64 // of the file
	meta    meta
	seen    map[uint64]bool
	buckets int // found so far; the first transaction of a new file, which is number 2, creates two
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

	s := &structure{f: f, size: uint64(info.Size()), seen: map[uint64]bool{}}
	err = s.headers()
	if err == nil {
		err = s.page(s.meta.root, nil, nil, 0)
	}

	// raft-boltdb would create them again, and the node would forget its vote
	if err == nil && s.buckets == 0 && s.meta.transaction > 1 {
		err = fmt.Errorf("it has no buckets after %d transactions", s.meta.transaction)
	}

	if err != nil {
		return disk.NewCorruptionError(path, err)
	}

	return nil
}

func (s *structure) read(at uint64, n uint64) ([]byte, error) {
	if at > s.size || n > s.size-at {
		return nil, fmt.Errorf("it is truncated: it has %d bytes, and %d are expected at %d", s.size, n, at)
	}

	b := make([]byte, n)
	_, err := s.f.ReadAt(b, int64(at))
	return b, err
}

// headers reads both headers and uses the newer one. Transactions write them alternately, each
// within one sector, so neither can be torn.
func (s *structure) headers() error {
	first, err := s.header(0, 0)
	if err != nil {
		return err
	}

	if size := first.pageSize; size < 512 || size > 1<<16 || size&(size-1) != 0 {
		return fmt.Errorf("its first header says pages of %d bytes", size)
	}

	second, err := s.header(first.pageSize, 1)
	if err != nil {
		return err
	}

	s.meta = first
	if second.transaction > first.transaction {
		s.meta = second
	}

	if d := first.transaction - second.transaction; (d != 1 && -d != 1) || first.pageSize != second.pageSize {
		return fmt.Errorf("its headers are of transactions %d and %d, want two that follow each other",
			first.transaction, second.transaction)
	}

	if s.size/s.meta.pageSize < s.meta.pages {
		return fmt.Errorf("it is truncated: it has %d bytes, want %d pages of %d",
			s.size, s.meta.pages, s.meta.pageSize)
	}

	return nil
}

func (s *structure) header(at, id uint64) (m meta, err error) {
	b, err := s.read(at, pageHeader+metaBytes)
	if err != nil {
		return m, err
	}

	le := binary.LittleEndian
	if le.Uint64(b) != id || le.Uint16(b[8:]) != metaPage {
		return m, fmt.Errorf("page %d says that it is page %d of kind %d, want a header",
			id, le.Uint64(b), le.Uint16(b[8:]))
	}

	b = b[pageHeader:]
	h := fnv.New64a()
	h.Write(b[:metaBytes-8])
	if le.Uint32(b) != metaMagic || le.Uint32(b[4:]) != metaVersion || le.Uint64(b[metaBytes-8:]) != h.Sum64() {
		return m, fmt.Errorf("header %d has a wrong checksum", id)
	}

	return meta{
		pageSize:    uint64(le.Uint32(b[8:])),
		root:        le.Uint64(b[16:]),
		pages:       le.Uint64(b[40:]),
		transaction: le.Uint64(b[48:]),
	}, nil
}

// page checks a page and its descendants, whose keys must be in [low, high). A nil bound is open.
func (s *structure) page(id uint64, low, high []byte, depth int) error {
	if id < 2 || id >= s.meta.pages || depth > maxDepth {
		return fmt.Errorf("page %d of %d at depth %d is out of bounds", id, s.meta.pages, depth)
	}

	at := id * s.meta.pageSize
	b, err := s.read(at, s.meta.pageSize)
	if err != nil {
		return err
	}

	le := binary.LittleEndian
	more := uint64(le.Uint32(b[12:]))
	if le.Uint64(b) != id || more >= s.meta.pages-id {
		return fmt.Errorf("page %d says that it is page %d and %d further ones", id, le.Uint64(b), more)
	}

	for p := id; p <= id+more; p++ {
		if s.seen[p] {
			return fmt.Errorf("page %d is used twice", p)
		}

		s.seen[p] = true
	}

	whole := (more + 1) * s.meta.pageSize
	part := func(from, n uint64) ([]byte, error) {
		switch {
		case from > whole || n > whole-from:
			return nil, fmt.Errorf("page %d has an element outside of it", id)
		case from+n <= uint64(len(b)):
			return b[from : from+n], nil
		}

		return s.read(at+from, n)
	}

	return s.elements(fmt.Sprint("page ", id), part, low, high, depth)
}

// elements checks the elements of a page. part returns a byte range of the page.
func (s *structure) elements(
	name string,
	part func(from, n uint64) ([]byte, error),
	low, high []byte,
	depth int,
) error {
	le := binary.LittleEndian
	head, err := part(0, pageHeader)
	if err != nil {
		return err
	}

	kind := le.Uint16(head[8:])
	count := uint64(le.Uint16(head[10:]))
	if (kind != branchPage && kind != leafPage) || (kind == branchPage && count == 0) {
		return fmt.Errorf("%s is of kind %d with %d elements", name, kind, count)
	}

	table, err := part(pageHeader, count*element)
	if err != nil {
		return err
	}

	keys := make([][]byte, count)
	children := make([]uint64, count)
	for i := range count {
		e := table[i*element:]
		from := pageHeader + i*element
		pos := uint64(le.Uint32(e))
		length := uint64(le.Uint32(e[4:]))
		if kind == branchPage {
			children[i] = le.Uint64(e[8:])
		} else {
			pos = uint64(le.Uint32(e[4:]))
			length = uint64(le.Uint32(e[8:]))
			if err := s.value(name, part, le.Uint32(e), from+pos+length, uint64(le.Uint32(e[12:])), depth); err != nil {
				return err
			}
		}

		if keys[i], err = part(from+pos, length); err != nil {
			return err
		}

		if length == 0 || bytes.Compare(keys[i], low) < 0 || (high != nil && bytes.Compare(keys[i], high) >= 0) ||
			(i > 0 && bytes.Compare(keys[i], keys[i-1]) <= 0) {
			return fmt.Errorf("%s has its keys out of order", name)
		}
	}

	if kind == leafPage {
		return nil
	}

	for i, child := range children {
		next := high
		if i+1 < len(keys) {
			next = keys[i+1]
		}

		if err := s.page(child, keys[i], next, depth+1); err != nil {
			return err
		}
	}

	return nil
}

// value checks the bounds of a value and descends into a bucket: root page (8), sequence (8) and,
// if the root is 0, an inline page.
func (s *structure) value(
	name string,
	part func(from, n uint64) ([]byte, error),
	flags uint32,
	from, n uint64,
	depth int,
) error {
	if flags == 0 {
		if n > 0 {
			_, err := part(from+n-1, 1)
			return err
		}

		return nil
	}

	if flags != bucketEntry || n < 16 || depth > maxDepth {
		return fmt.Errorf("%s has an element of kind %d with %d bytes", name, flags, n)
	}

	s.buckets++
	v, err := part(from, n)
	if err != nil {
		return err
	}

	if root := binary.LittleEndian.Uint64(v); root != 0 {
		return s.page(root, nil, nil, depth+1)
	}

	inline := v[16:]
	return s.elements(name+"'s bucket", func(from, n uint64) ([]byte, error) {
		if from > uint64(len(inline)) || n > uint64(len(inline))-from {
			return nil, errors.New("a bucket has an element outside of it")
		}

		return inline[from : from+n], nil
	}, nil, nil, depth+1)
}
