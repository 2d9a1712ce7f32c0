package ofd

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// Credentials of one type share most of their bytes: fonts, backgrounds, templates, the seal. What stands here keeps such files with their
// SM3, so that later packages that have them need neither unpack nor hash them; and the certificates of signers and of seals' makers as they
// were read. It changes how long reading takes and nothing else:
// a file or a certificate is the same only if all its bytes are, and its package's budget pays for it as ever.
//
// Whoever sends a file can measure whether parts of it are known. So nothing that belongs to one person is kept: only what the documents
// of three different holders had in common, each of which a verdict had found valid.

const (
	maxCacheBytes = 64 << 20 // bytes of files, packed and unpacked
	minCachedFile = 1 << 10  // bytes of a file; a smaller one is hashed as fast as it is found
	maxSightings  = 1 << 16  // files that fewer than three holders had until now: some 4 MiB
	holdersNeeded = 3

	maxCertificates = 4096
	maxCertificate  = 4 << 10 // bytes of one; real ones have 0.6 to 3 KiB
)

// remembered serves all packages of the process.
var sharedCache = newCache(maxCacheBytes)

// A memory holds files in two generations: when the new one is full it becomes the old one, and what nobody had asked for in that goes.
// It may be used by many goroutines at once.
type cache struct {
	limit int          // bytes of both generations
	seed  maphash.Seed // nobody can choose what meets in sighted

	mu         sync.RWMutex
	young, old map[fileKey]*cachedFile
	size       int                 // bytes of young
	sighted    map[uint64][]uint64 // for the sum of a file or certificate those of its holders

	certificates map[string]*certificate // by their DER
}

// A fileKey says where to look for a file. It proves nothing.
type fileKey struct{ size, crc uint32 }

// A known is a file that many documents have. It does not change.
type cachedFile struct {
	compressed []byte // deflated, as the document had it from which it was learnt
	data       []byte
	digest     trust.Digest
}

func newCache(limit int) *cache {
	return &cache{limit: limit, seed: maphash.MakeSeed(), young: map[fileKey]*cachedFile{}, sighted: map[uint64][]uint64{}, certificates: map[string]*certificate{}}
}

// find returns the known file with this key that is the right one, or nil.
func (m *cache) find(key fileKey, right func(*cachedFile) bool) *cachedFile {
	if key.size < minCachedFile {
		return nil
	}
	m.mu.RLock()
	k, isYoung := m.young[key]
	if !isYoung {
		k = m.old[key]
	}
	m.mu.RUnlock()
	if k == nil || !right(k) {
		return nil
	}
	if !isYoung {
		m.mu.Lock()
		m.put(key, k)
		m.mu.Unlock()
	}
	return k
}

// keep puts a file into the new generation. The caller holds mu.
func (m *cache) put(key fileKey, k *cachedFile) {
	size := len(k.compressed) + len(k.data)
	if m.young[key] != nil || size > m.limit/16 {
		return
	}
	if m.size+size > m.limit/2 {
		m.old, m.young, m.size = m.young, map[fileKey]*cachedFile{}, 0
	}
	m.young[key], m.size = k, m.size+size
}

// learn is told that a valid document of a holder has this file, whose SM3 is known.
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

// isShared notes that a document of a holder has what this digest names, and reports whether those of enough holders have it. The caller
// holds mu.
func (m *cache) isShared(digest []byte, holder string) bool {
	what, whose := maphash.Bytes(m.seed, digest), maphash.String(m.seed, holder)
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

// certificate returns the known certificate with this DER, or nil.
func (m *cache) certificate(der []byte) *certificate {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.certificates[string(der)]
}

// learnCertificate is told that a valid document of a holder brings this certificate.
func (m *cache) observeCertificate(c *certificate, holder string) {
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
	path string // with a leading slash, as references have it
	data []byte

	key        fileKey
	compressed []byte       // as carried, where it is deflated and nothing else
	digest     trust.Digest // SM3 of data, if hashed
	hashed     bool
	cached     bool // data and digest are those of a known file
}

// fill unpacks the entry, unless a known file has its bytes.
func (e *entry) fill(h *header, file []byte) error {
	e.key = fileKey{h.uncompressed, h.crc}
	packed := file[h.begin:h.end]
	k := sharedCache.find(e.key, func(k *cachedFile) bool {
		return h.method == deflated && k.compressed != nil && bytes.Equal(k.compressed, packed)
	})
	if k == nil {
		data, err := h.decompress(file)
		if err != nil {
			return err
		}
		if k = sharedCache.find(e.key, func(k *cachedFile) bool { return bytes.Equal(k.data, data) }); k == nil { // packers differ
			e.data = data
			if h.method == deflated && !h.checksum {
				e.compressed = packed
			}
			return nil
		}
	}
	e.data, e.digest, e.hashed, e.cached = k.data, k.digest, true, true
	return nil
}
