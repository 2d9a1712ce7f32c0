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
	maxCacheBytes = 64 << 20 // compressed plus uncompressed
	minCachedFile = 1 << 10  // bytes; hashing a smaller file is as fast as a lookup
	maxSightings  = 1 << 16  // candidates seen with fewer than three holders; about 4 MiB
	holdersNeeded = 3

	maxCertificates = 4096
	maxCertificate  = 4 << 10 // bytes; real certificates have 0.6 to 3 KiB
)

// sharedCache serves the whole process.
var sharedCache = newCache(maxCacheBytes)

// A cache stores files in two generations. When the young one is full, it replaces the old one. A
// hit moves a file to the young generation. A cache is safe for concurrent use.
type cache struct {
	limit int          // bytes of both generations
	seed  maphash.Seed // prevents chosen collisions in sighted

	mu         sync.RWMutex
	young, old map[fileKey]*cachedFile
	size       int                 // bytes of young
	sighted    map[uint64][]uint64 // hash of a candidate → hashes of its holders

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

func newCache(limit int) *cache {
	return &cache{
		limit:        limit,
		seed:         maphash.MakeSeed(),
		young:        map[fileKey]*cachedFile{},
		sighted:      map[uint64][]uint64{},
		certificates: map[string]*sealcheck.Certificate{},
	}
}

// find returns the cached file for key if match accepts it, or nil.
func (m *cache) find(key fileKey, match func(*cachedFile) bool) *cachedFile {
	if key.size < minCachedFile {
		return nil
	}

	m.mu.RLock()
	k, isYoung := m.young[key]
	if !isYoung {
		k = m.old[key]
	}

	m.mu.RUnlock()
	if k == nil || !match(k) {
		return nil
	}

	if !isYoung {
		m.mu.Lock()
		m.put(key, k)
		m.mu.Unlock()
	}

	return k
}

// put adds a file to the young generation. The caller holds mu.
func (m *cache) put(key fileKey, k *cachedFile) {
	size := len(k.compressed) + len(k.data)
	if m.young[key] != nil || size > m.limit/16 {
		return
	}

	if m.size+size > m.limit/2 {
		m.old = m.young
		m.young = map[fileKey]*cachedFile{}
		m.size = 0
	}

	m.young[key] = k
	m.size = m.size + size
}

// observe records that a valid document of holder contains e, which must be hashed.
func (m *cache) observe(e *entry, holder string) {
	if e.cached || e.key.size < minCachedFile {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.young[e.key] == nil && m.isShared(e.digest[:], holder) {
		m.put(e.key, &cachedFile{compressed: bytes.Clone(e.compressed), data: bytes.Clone(e.data), digest: e.digest})
	}
}

// isShared records that holder has the object with this digest, and reports whether enough holders
// have it. The caller holds mu.
func (m *cache) isShared(digest []byte, holder string) bool {
	what := maphash.Bytes(m.seed, digest)
	whose := maphash.String(m.seed, holder)
	holders := m.sighted[what]
	switch {
	case slices.Contains(holders, whose):
		return false
	case len(holders)+1 >= holdersNeeded:
		delete(m.sighted, what)
		return true
	case len(m.sighted) >= maxSightings:
		clear(m.sighted)
	}

	m.sighted[what] = append(holders, whose)
	return false
}

// certificate returns the cached certificate with this DER, or nil.
func (m *cache) certificate(der []byte) *sealcheck.Certificate {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.certificates[string(der)]
}

// observeCertificate records that a valid document of holder contains c.
func (m *cache) observeCertificate(c *sealcheck.Certificate, holder string) {
	if c == nil || len(c.Raw) > maxCertificate || m.certificate(c.Raw) != nil {
		return
	}

	digest := c.Digest()
	m.mu.Lock()
	defer m.mu.Unlock()

	if !m.isShared(digest[:], holder) {
		return
	}

	if len(m.certificates) >= maxCertificates {
		clear(m.certificates)
	}

	m.certificates[string(c.Raw)] = c
}

// An entry is one file of a package.
type entry struct {
	path string // with a leading slash, as in references
	data []byte

	key        fileKey
	compressed []byte       // set only for plain deflate data
	digest     trust.Digest // SM3 of data, if hashed
	hashed     bool
	cached     bool // data and digest come from the cache
}

// fill loads the entry from the cache or decompresses it.
func (e *entry) fill(h *header, file []byte) error {
	e.key = fileKey{h.uncompressed, h.crc}
	compressed := file[h.begin:h.end]
	k := sharedCache.find(e.key, func(k *cachedFile) bool {
		return h.method == deflated && k.compressed != nil && bytes.Equal(k.compressed, compressed)
	})
	if k == nil {
		data, err := h.decompress(file)
		if err != nil {
			return err
		}

		// compressors differ
		if k = sharedCache.find(e.key, func(k *cachedFile) bool { return bytes.Equal(k.data, data) }); k == nil {
			e.data = data
			if h.method == deflated && !h.tail {
				e.compressed = compressed
			}

			return nil
		}
	}

	e.data = k.data
	e.digest = k.digest
	e.hashed = true
	e.cached = true
	return nil
}
