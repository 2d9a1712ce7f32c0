package list

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// An Indexed is an accepted trust list with its summary and findings. It parses an anchor when a
// Selection yields it, and keeps it in a Cache of bounded size: all anchors of the country, parsed,
// would take hundreds of megabytes. It is safe for concurrent use.
type Indexed struct {
	Summary
	Findings

	source  Source
	roots   []*certs.Certificate
	damage  atomic.Pointer[error]
	watcher atomic.Pointer[chan<- struct{}]

	// Each part is loaded on first use.
	opening, chaining, resting sync.Once
	opened                     *table
	cas                        atomic.Pointer[authorities]
	rest                       atomic.Pointer[List]
	text                       func() (io.ReaderAt, error) // the payload

	mu    sync.Mutex // held while the whole list is loaded
	whole weak.Pointer[Evaluated]
	fixed *Evaluated // set by Evaluated.Indexed

	reports
}

// A Source says where an Indexed finds its list.
type Source struct {
	// Read returns the envelope. It is called when the first anchor is needed, and by Raw and
	// Evaluated.
	Read func() ([]byte, error)
	// Keep stores the payload, from which anchors are parsed. If it is nil, the payload stays in
	// memory as it is.
	Keep func(payload []byte) io.ReaderAt
	// Cache keeps the parsed anchors. If it is nil, they go to a cache of CacheBytes for the whole
	// process.
	Cache *Cache
}

// NewIndexed returns an Indexed for a list that was evaluated earlier. It reads nothing. s and f
// must come from a trusted source. roots are the national roots that the findings are based on.
func NewIndexed(from Source, s *Summary, f *Findings, roots []*certs.Certificate) *Indexed {
	if from.Cache == nil {
		from.Cache = shared
	}

	h := &Indexed{Summary: *s, Findings: *f, source: from, roots: roots}
	h.text = sync.OnceValues(h.payload)
	return h
}

// Indexed returns e as an Indexed whose anchors all stay in memory.
func (e *Evaluated) Indexed() *Indexed {
	o, parsed := e.outcomes()
	f := Findings{Version: FindingsVersion, Counting: uint64(len(e.Anchors)), Refused: uint64(len(e.Refused))}
	f.Outcomes = appendIndex(o.encode(), &e.List, parsed, make([]strictjson.Span, len(parsed)), nil)
	h := NewIndexed(Source{Read: func() ([]byte, error) { return e.Raw, nil }}, e.Summary(), &f, e.roots)
	h.fixed = e
	h.resting.Do(func() { h.rest.Store(&e.List) })
	if t := h.table(); t != nil {
		for at, x := range e.items() {
			t.slots[at].Store(x)
		}

		h.chaining.Do(func() {
			cas, err := t.authorities(e.roots, func(at uint32) (*certs.Certificate, error) { return parsed[at], nil })
			h.note(err)
			h.cas.Store(cas)
		})
	}

	return h
}

// WithoutAnchors returns the list, possibly without its anchors. The caller must not modify it.
func (h *Indexed) WithoutAnchors() *List {
	h.resting.Do(func() {
		l := &List{Province: h.Province, Epoch: h.Epoch, Number: h.Number}
		if t := h.table(); t != nil {
			h.note(strictjson.Unmarshal(t.rest, l))
		}

		h.rest.Store(l)
		h.loaded()
	})

	return h.rest.Load()
}

// Part returns the list with the anchors of one authority, whether they count or not. That suffices
// to verify its status batches.
func (h *Indexed) Part(authority string) *List {
	l := *h.WithoutAnchors()
	l.Anchors = nil
	for a := range h.Select(ByAuthority(authority)).Entries() {
		if a.Authority == authority {
			l.Anchors = append(l.Anchors, *a)
		}
	}

	return &l
}

// CAs returns the distinct CA certificates in the paths of the anchors that count, in order of
// appearance, and then those of the other anchors. The caller must not modify them.
func (h *Indexed) CAs() []*certs.Certificate { return h.authorities().all }

// MayHaveCA returns false if none of CAs has this name. It loads nothing. h may be nil.
func (h *Indexed) MayHaveCA(name certs.Name) bool {
	t := h.table()
	if t == nil {
		return false
	}

	_, found := slices.BinarySearch(t.Names, ByName(name))
	return found
}

// Evaluated returns the whole list, which takes about 70 µs and 7 KB for each anchor. It is kept
// only while a caller refers to it, so nothing that runs for each request or in a loop may call
// this. If loading fails, the result has no anchors (see Damage).
func (h *Indexed) Evaluated() *Evaluated {
	if h.fixed != nil {
		return h.fixed
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	e := h.whole.Value()
	if e == nil {
		e = h.restoreAll()
		h.whole = weak.Make(e)
	}

	if h.Damage() != nil {
		return &Evaluated{
			Document: &Document{List: List{Province: h.Province, Epoch: h.Epoch, Number: h.Number}, Digest: h.Digest},
		}
	}

	return e
}

func (h *Indexed) restoreAll() *Evaluated {
	t := h.table()
	if t == nil {
		return nil
	}

	d, err := Read(h.Raw())
	if err == nil && (d.Digest != h.Digest || len(d.List.Anchors) != len(t.Of)) {
		err = fmt.Errorf("it has digest %s and %d anchors, want %s and %d",
			d.Digest.Short(), len(d.List.Anchors), h.Digest.Short(), len(t.Of))
	}

	h.note(err)
	if err != nil {
		return nil
	}

	e := &Evaluated{Document: d, roots: h.roots}
	for at := range d.List.Anchors {
		if x := h.restore(uint32(at), &d.List.Anchors[at]); x.anchored != nil {
			e.Anchors = append(e.Anchors, x.anchored)
		} else if x.refused != nil {
			e.Refused = append(e.Refused, *x.refused)
		}
	}

	return e
}

// Raw reads the envelope as transmitted, and does not keep it. It returns nil if that fails.
func (h *Indexed) Raw() []byte {
	raw, err := h.source.Read()
	h.note(err)
	if err != nil {
		return nil
	}

	return raw
}

// note records the first error of loading. err may be nil.
func (h *Indexed) note(err error) {
	if err != nil {
		h.damage.CompareAndSwap(
			nil,
			new(fmt.Errorf("loading the stored trust list %d of %s: %w", h.Number, h.Province, err)),
		)
	}
}

// Damage returns the first error from loading a part of the list, or nil. The list was parsed
// before acceptance, so an error means corrupt memory or disk. A damaged list does not count, and
// yields no further anchor.
func (h *Indexed) Damage() error {
	if err := h.damage.Load(); err != nil {
		return *err
	}

	return nil
}

// Keys returns the SM2 keys of the certificates and status signers that are in memory. Some may be
// nil or repeated.
func (h *Indexed) Keys() (keys []*sm2sig.PublicKey) {
	if l := h.rest.Load(); l != nil {
		keys = (&List{OperatorStatusKeys: l.OperatorStatusKeys}).StatusSigners()
	}

	cas := h.cas.Load()
	if cas == nil { // no anchor is loaded before them
		return keys
	}

	for _, c := range cas.all {
		keys = append(keys, c.SM2Key())
	}

	for at := range h.opened.slots {
		if x := h.opened.slots[at].Load(); x != nil {
			if x.anchored != nil {
				keys = append(keys, x.anchored.Certificate.SM2Key())
			}

			for _, k := range x.entry.StatusKeys {
				keys = append(keys, k.Key)
			}
		}
	}

	return keys
}

// Watch makes h send to more, without blocking, whenever Keys may have grown. It replaces an
// earlier channel.
func (h *Indexed) Watch(more chan<- struct{}) { h.watcher.Store(&more) }

func (h *Indexed) loaded() {
	if more := h.watcher.Load(); more != nil {
		select {
		case *more <- struct{}{}:
		default: // already notified
		}
	}
}
