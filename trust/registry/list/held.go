package list

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Held is an adopted trust list with its summary and findings. The list itself is loaded on first use. It is safe for concurrent use.
type Held struct {
	Summary
	Findings

	read      func() (*Document, error)
	roots     []*certs.Certificate
	once      sync.Once
	evaluated *Evaluated
	damage    atomic.Pointer[error]
}

// Hold returns a Held for a list that was evaluated earlier. read loads the list on demand and is called at most once. roots are the
// national roots that the findings are based on.
func Hold(read func() (*Document, error), s *Summary, f *Findings, roots []*certs.Certificate) *Held {
	return &Held{Summary: *s, Findings: *f, read: read, roots: roots}
}

// Held returns e as a Held that is already loaded.
func (e *Evaluated) Held() *Held {
	h := &Held{Summary: *e.Summary(), evaluated: e}
	h.Counting, h.Findings.Refused = uint64(len(e.Anchors)), uint64(len(e.Refused))
	h.once.Do(func() {})
	return h
}

// Evaluated returns the list with its anchors. The first call loads them, at about 50 µs each, and concurrent calls wait. If loading
// fails, the result has no anchors (see Damage).
func (h *Held) Evaluated() *Evaluated {
	h.once.Do(func() {
		d, err := h.read()
		if err == nil && d.Digest != h.Digest {
			err = fmt.Errorf("it has digest %s, want %s", d.Digest.Short(), h.Digest.Short())
		}
		if err == nil {
			h.evaluated, err = h.restore(d, h.roots)
		}
		if err != nil {
			err = fmt.Errorf("loading the stored trust list %d of %s: %w", h.Number, h.Province, err)
			h.damage.Store(&err)
			h.evaluated = &Evaluated{Document: &Document{List: List{Province: h.Province, Session: h.Session, Number: h.Number}, Digest: h.Digest}}
		}
	})
	return h.evaluated
}

// Raw returns the envelope as transmitted, or nil if the list cannot be loaded.
func (h *Held) Raw() []byte { return h.Evaluated().Raw }

// Damage returns the error from loading the list, or nil before the first load. The list was parsed before adoption, so an error means
// corrupt memory or disk. A damaged list does not count.
func (h *Held) Damage() error {
	if err := h.damage.Load(); err != nil {
		return *err
	}
	return nil
}
