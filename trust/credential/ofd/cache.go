package ofd

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Credentials of one type share most of their bytes: fonts, backgrounds, templates and the seal.
// The cache stores such files with their SM3, which saves decompressing and hashing them. It also
// stores parsed signer and maker certificates. It affects only speed: a hit requires identical
// bytes, and the budget is charged either way.
//
// A client can detect cache hits by timing, so the cache must not store personal data. It admits a
// file or certificate only after seeing it in valid documents of three different holders.

const (
	maxCacheBytes      = 64 << 20 // compressed plus uncompressed
	minCachedFileBytes = 1 << 10  // hashing a smaller file is as fast as a lookup
	maxCandidates      = 1 << 16  // candidates seen with fewer than three holders; about 4 MiB
	minHolders         = 3

	maxCachedCertificates     = 4096
	maxCachedCertificateBytes = 4 << 10 // real certificates have 0.6 to 3 KiB
)

// sharedCache serves the whole process.
var sharedCache = newCache(maxCacheBytes)

// A cache stores files in two generations. When the young one is full, it replaces the old one. A
// hit moves a file to the young generation. A cache is safe for concurrent use.
type cache struct {
	maxBytes int          // for both generations together
	seed     maphash.Seed // prevents chosen collisions in holdersByCandidate

	mu                   sync.RWMutex
	youngFiles, oldFiles map[fileKey]*cachedFile
	youngBytes           int
	holdersByCandidate   map[uint64][]uint64 // hash of a candidate → hashes of its holders

	certificates map[string]*sealcheck.Certificate // by their DER
}

// A fileKey is only a lookup hint. Callers must compare the bytes.
type fileKey struct{ size, crc uint32 }

// A cachedFile is a file that many documents share. It is immutable.
type cachedFile struct {
	compressed []byte // as in the document that added it
	data       []byte
	digest     trust.Digest
}

func newCache(maxBytes int) *cache {
	return &cache{
		maxBytes:           maxBytes,
		seed:               maphash.MakeSeed(),
		youngFiles:         map[fileKey]*cachedFile{},
		holdersByCandidate: map[uint64][]uint64{},
		certificates:       map[string]*sealcheck.Certificate{},
	}
}

// findFile returns the cached file for key if match accepts it, or nil.
func (c *cache) findFile(key fileKey, match func(*cachedFile) bool) *cachedFile {
	if key.size < minCachedFileBytes {
		return nil
	}

	c.mu.RLock()
	file, isYoung := c.youngFiles[key]
	if !isYoung {
		file = c.oldFiles[key]
	}

	c.mu.RUnlock()
	if file == nil || !match(file) {
		return nil
	}

	if !isYoung {
		c.mu.Lock()
		c.putFile(key, file)
		c.mu.Unlock()
	}

	return file
}

// putFile adds a file to the young generation. The caller holds mu.
func (c *cache) putFile(key fileKey, file *cachedFile) {
	size := len(file.compressed) + len(file.data)
	if c.youngFiles[key] != nil || size > c.maxBytes/16 {
		return
	}

	if c.youngBytes+size > c.maxBytes/2 {
		c.oldFiles = c.youngFiles
		c.youngFiles = map[fileKey]*cachedFile{}
		c.youngBytes = 0
	}

	c.youngFiles[key] = file
	c.youngBytes += size
}

// observeFile records that a valid document of holder contains e, which must be hashed.
func (c *cache) observeFile(e *entry, holder string) {
	if e.isCached || e.key.size < minCachedFileBytes {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.youngFiles[e.key] == nil && c.recordHolder(e.digest[:], holder) {
		c.putFile(
			e.key,
			&cachedFile{compressed: bytes.Clone(e.compressed), data: bytes.Clone(e.data), digest: e.digest},
		)
	}
}

// recordHolder records that holder has the object with this digest, and reports whether enough
// holders have it to count as shared. The caller holds mu.
func (c *cache) recordHolder(digest []byte, holder string) bool {
	candidateHash := maphash.Bytes(c.seed, digest)
	holderHash := maphash.String(c.seed, holder)
	holders := c.holdersByCandidate[candidateHash]
	switch {
	case slices.Contains(holders, holderHash):
		return false
	case len(holders)+1 >= minHolders:
		delete(c.holdersByCandidate, candidateHash)
		return true
	case len(c.holdersByCandidate) >= maxCandidates:
		clear(c.holdersByCandidate)
	}

	c.holdersByCandidate[candidateHash] = append(holders, holderHash)
	return false
}

// findCertificate returns the cached certificate with this DER, or nil.
func (c *cache) findCertificate(der []byte) *sealcheck.Certificate {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.certificates[string(der)]
}

// observeCertificate records that a valid document of holder contains cert.
func (c *cache) observeCertificate(cert *sealcheck.Certificate, holder string) {
	if cert == nil || len(cert.Raw) > maxCachedCertificateBytes || c.findCertificate(cert.Raw) != nil {
		return
	}

	digest := cert.Digest()
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.recordHolder(digest[:], holder) {
		return
	}

	if len(c.certificates) >= maxCachedCertificates {
		clear(c.certificates)
	}

	c.certificates[string(cert.Raw)] = cert
}

// An entry is one file of a package.
type entry struct {
	path string // with a leading slash, as in references
	data []byte

	key        fileKey
	compressed []byte       // set only for plain deflate data
	digest     trust.Digest // SM3 of data, if isHashed
	isHashed   bool
	isCached   bool // data and digest come from the cache
}

// load fills the entry from the cache, or else by decompressing it.
func (e *entry) load(h *zipHeader, archive []byte) error {
	e.key = fileKey{h.uncompressedSize, h.crc}
	compressed := archive[h.dataStart:h.dataEnd]
	cached := sharedCache.findFile(e.key, func(candidate *cachedFile) bool {
		return h.method == methodDeflated && candidate.compressed != nil &&
			bytes.Equal(candidate.compressed, compressed)
	})
	if cached != nil {
		e.useCached(cached)
		return nil
	}

	data, err := h.decompress(archive)
	if err != nil {
		return err
	}

	// Different compressors produce different bytes, so also look for the uncompressed data.
	hasSameData := func(candidate *cachedFile) bool { return bytes.Equal(candidate.data, data) }
	if cached := sharedCache.findFile(e.key, hasSameData); cached != nil {
		e.useCached(cached)
		return nil
	}

	e.data = data
	if h.method == methodDeflated && !h.hasTail {
		e.compressed = compressed
	}

	return nil
}

func (e *entry) useCached(cached *cachedFile) {
	e.data = cached.data
	e.digest = cached.digest
	e.isHashed = true
	e.isCached = true
}
