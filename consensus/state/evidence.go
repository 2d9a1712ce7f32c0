package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// proof is the stored form of two contradicting heads.
type proof struct {
	_    struct{} `cbor:",toarray"`
	A, B []byte
	Fork *fork // nil: the heads alone contradict each other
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
		Index: f.Index,
		A:     statuslog.Inclusion{Leaf: f.LeafA, Path: f.PathA},
		B:     statuslog.Inclusion{Leaf: f.LeafB, Path: f.PathB},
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

	why, err := evidence.DescribeContradiction(a, b, e.Fork.value())
	return &registry.Evidence{A: a, B: b, Fork: e.Fork.value(), Reason: why}, err
}

func contradicts(a, b *head.Document) (why string, yes bool) {
	if a == nil {
		return "", false
	}

	return head.Contradicts(a, b)
}

// recordEquivocation stores two contradicting heads. Until a new epoch, no further head is accepted
// and verdicts use the last accepted one.
func (p *province) recordEquivocation(b *store.Batch, c *RecordEquivocation) error {
	return p.record(b, &proof{A: c.A, B: c.B})
}

// recordProof is like recordEquivocation for any kind of proof. It requires an accepted head for
// verdicts to use.
func (p *province) recordProof(b *store.Batch, c *RecordProof) error {
	if p.head == nil {
		return trust.Refuse(trust.Incomplete, "no head of %s is stored", c.Province)
	}

	return p.record(b, &proof{A: c.A, B: c.B, Fork: c.Fork})
}

// record stores a proof whose signatures the leader has verified (rule E3 of docs/spec.md).
func (p *province) record(b *store.Batch, proven *proof) error {
	e, err := proven.read()
	switch {
	case err != nil:
		return err
	case e.A.Province != p.code:
		return trust.Refuse(trust.Malformed, "two heads that do not prove that %s contradicted itself", p.code)
	case e.A.Epoch != p.entry.Epoch:
		return trust.Refuse(trust.WrongEpoch, "heads of epoch %d of %s, which is in %d",
			e.A.Epoch, p.code, p.entry.Epoch)
	}

	p.setEvidence(b, e)
	return nil
}

// setEvidence stores the first proof of an epoch twice: as the current evidence, and permanently
// under the epoch's key.
func (p *province) setEvidence(b *store.Batch, e *registry.Evidence) {
	if p.evidence != nil {
		return
	}

	p.evidence = e
	p.dirty = true
	stored := encode(proof{A: e.A.Raw, B: e.B.Raw, Fork: forkOf(e.Fork)})
	b.Set(store.EvidenceKey(p.code), stored)
	b.Set(store.PastEvidenceKey(p.code, e.A.Epoch), stored)
}

// proofsOf returns a province's proofs of equivocation, at most one per epoch, oldest first.
func proofsOf(v store.Reader, code trust.Province) ([]*registry.Evidence, error) {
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
