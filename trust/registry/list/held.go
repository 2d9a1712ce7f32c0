package list

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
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
	toMend    atomic.Pointer[mending]
}

// A mending is the result of ToMend under one national list in one hour. Time matters only when a CA's renewal starts or ends.
type mending struct {
	national trust.Digest
	hour     trust.Time
	anchors  []RefusedAnchor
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

// ToMend returns the anchors that the province's operator must correct or withdraw: those that are refused, and those that
// Evaluated.Revoked names under n, which may be nil. It omits withdrawn anchors, because no list can remove them. The result is cached
// and must not be modified.
func (h *Held) ToMend(n *national.Document, now trust.Time) []RefusedAnchor {
	if n == nil || h.Refused == 0 && len(n.RevokedCertificates) == 0 {
		return nil
	}
	hour := now / 3600
	if m := h.toMend.Load(); m != nil && m.national == n.Digest && m.hour == hour {
		return m.anchors
	}
	e := h.Evaluated()
	withdrawn := map[string]bool{}
	for _, a := range e.List.Anchors {
		withdrawn[a.ID] = a.Status == Withdrawn
	}
	anchors := slices.DeleteFunc(slices.Concat(e.Refused, e.Revoked(n, now)), func(r RefusedAnchor) bool { return withdrawn[r.ID] })
	h.toMend.Store(&mending{n.Digest, hour, anchors})
	return anchors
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
