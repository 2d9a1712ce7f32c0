package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// proof is how two contradicting heads are stored.
type proof struct {
	_    struct{} `cbor:",toarray"`
	A, B []byte
	Fork *fork // nil: the heads say enough
}

// fork is statuslog.Fork, as stored and proposed.
type fork struct {
	_            struct{} `cbor:",toarray"`
	Index        uint64
	LeafA, LeafB []byte
	PathA, PathB []trust.Digest
}

func forkOf(f *statuslog.Fork) *fork {
	if f == nil {
		return nil
	}
	return &fork{Index: f.Index, LeafA: f.A.Leaf, LeafB: f.B.Leaf, PathA: f.A.Path, PathB: f.B.Path}
}

func (f *fork) value() *statuslog.Fork {
	if f == nil {
		return nil
	}
	return &statuslog.Fork{
		Index: f.Index, A: statuslog.Inclusion{Leaf: f.LeafA, Path: f.PathA}, B: statuslog.Inclusion{Leaf: f.LeafB, Path: f.PathB},
	}
}

func (e *proof) read() (*registry.Evidence, error) {
	a, err := head.Read(e.A)
	if err != nil {
		return nil, err
	}
	b, err := head.Read(e.B)
	if err != nil {
		return nil, err
	}
	why, err := evidence.Contradiction(a, b, e.Fork.value())
	return &registry.Evidence{A: a, B: b, Fork: e.Fork.value(), Why: why}, err
}

func contradicts(a, b *head.Document) (why string, yes bool) {
	if a == nil {
		return "", false
	}
	return head.Contradicts(a, b)
}

// recordEquivocation keeps two heads that the province signed and that cannot both stand. From then on, until the
// coordinator names a new session, no head of the province is adopted: it is judged by the last one that was.
func (p *province) recordEquivocation(b *store.Batch, c *RecordEquivocation) error {
	return p.record(b, &proof{A: c.A, B: c.B})
}

// recordProof is recordEquivocation for any proof, of a foreign province. It needs a head that the province can be judged by.
func (p *province) recordProof(b *store.Batch, c *RecordProof) error {
	if p.head == nil {
		return trust.Refuse(trust.Incomplete, "no head of %s is held", c.Province)
	}
	return p.record(b, &proof{A: c.A, B: c.B, Fork: c.Fork})
}

// record keeps a proof whose signatures were verified.
func (p *province) record(b *store.Batch, proven *proof) error {
	e, err := proven.read()
	switch {
	case err != nil:
		return err
	case e.A.Province != p.code:
		return trust.Refuse(trust.Malformed, "two heads that do not prove that %s contradicted itself", p.code)
	case e.A.Session != p.entry.Session:
		return trust.Refuse(trust.WrongSession, "heads of session %d of %s, which is in %d", e.A.Session, p.code, p.entry.Session)
	}
	p.keepEvidence(b, e)
	return nil
}

// keepEvidence stores the first proof of a session: for the session under the province's key, and for ever under the
// session's.
func (p *province) keepEvidence(b *store.Batch, e *registry.Evidence) {
	if p.evidence != nil {
		return
	}
	p.evidence, p.dirty = e, true
	stored := encode(proof{A: e.A.Raw, B: e.B.Raw, Fork: forkOf(e.Fork)})
	b.Set(store.EvidenceKey(p.code), stored)
	b.Set(store.PastEvidenceKey(p.code, e.A.Session), stored)
}

// Proofs returns the proofs of contradiction of a province, one a session at most, oldest first.
func Proofs(v store.Reader, code trust.Province) ([]*registry.Evidence, error) {
	var all []*registry.Evidence
	lower, upper := store.PastEvidence(code)
	err := scan(v, lower, upper, func(_ []byte, stored *proof) error {
		e, err := stored.read()
		all = append(all, e)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the proofs of contradiction of %s: %w", code, fault(err))
	}
	return all, nil
}

// Rival returns the national list that contests the one in force, as carried; nil where there is none.
func Rival(v store.Reader) ([]byte, error) { return v.Load(store.RivalKey()) }
